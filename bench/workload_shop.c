/* An online shop with foreign keys and unique columns. Each transaction places
 * an order of three lines, updates their products and the customer, and ships
 * the order placed 50 transactions earlier. Two in 100 also cancel an order,
 * which cascades to its lines, and one in 100 changes an email address. */
#include "bench/workload.h"

/* 45,000 rows are 20,000 customers, 5,000 products and 5,000 past orders. */
#define SIZES                                    \
	"n_customers bigint := n_rows * 4 / 9; " \
	"n_products bigint := n_rows / 9; "
/* Side s numbers its new orders from (s + 1) times this. */
#define ORDER_RANGE "1000000000::bigint"

static const char tables[] =
	"CREATE TABLE customers (id bigint PRIMARY KEY, "
	"email text NOT NULL UNIQUE, spent numeric(12,2) NOT NULL, "
	"active_at timestamptz);"
	"CREATE TABLE products (id bigint PRIMARY KEY, "
	"code text NOT NULL UNIQUE, on_hand integer NOT NULL);"
	"CREATE TABLE orders (id bigserial PRIMARY KEY, "
	"token uuid NOT NULL UNIQUE, "
	"customer_id bigint NOT NULL REFERENCES customers, "
	"state text NOT NULL, ship_to jsonb, created_at timestamptz NOT NULL);"
	"CREATE INDEX orders_by_customer ON orders (customer_id);"
	"CREATE TABLE order_lines (id bigserial PRIMARY KEY, "
	"order_id bigint NOT NULL REFERENCES orders ON DELETE CASCADE, "
	"product_id bigint NOT NULL REFERENCES products, "
	"units integer NOT NULL, UNIQUE (order_id, product_id))";

/* clang-format off */
static const char fill[] =
	"CREATE PROCEDURE fill(n_rows bigint) LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
	"BEGIN "
		"INSERT INTO customers SELECT i, 'user' || i || '@example.org', 0, now() "
			"FROM generate_series(1, n_customers) i; "
		"INSERT INTO products SELECT i, 'P' || i, 1000000 "
			"FROM generate_series(1, n_products) i; "
		"INSERT INTO orders "
			"SELECT i, md5(i::text)::uuid, pick(n_customers, 0, 1), "
				"'shipped', '{\"town\": \"Graz\"}', now() "
			"FROM generate_series(1, n_products) i; "
		"INSERT INTO order_lines "
			"SELECT 3 * i + k, i, (i + k) % n_products + 1, k + 1 "
			"FROM generate_series(1, n_products) i, generate_series(0, 2) k; "
	"END $$";
/* clang-format on */

/* clang-format off */
static const char transact[] =
	"CREATE FUNCTION transact(n_rows bigint, side integer, n_sides integer) "
	"RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
		"base bigint := (side + 1) * " ORDER_RANGE "; "
		"buyer bigint := pick(n_customers, side, n_sides); "
		"product bigint := side * (n_products / n_sides) + pick(n_products / n_sides - 2, 0, 1); "
		"percent integer := pick(100, 0, 1); "
		"n integer := 8; "
		"placed bigint; "
	"BEGIN "
		"SELECT greatest(max(id), base) + 1 INTO placed FROM orders "
			"WHERE id < base + " ORDER_RANGE "; "
		"INSERT INTO orders "
			"VALUES (placed, md5(placed::text)::uuid, buyer, "
				"'open', '{\"town\": \"Graz\"}', now()); "
		"INSERT INTO order_lines VALUES "
			"(3 * placed, placed, product, 1), "
			"(3 * placed + 1, placed, product + 1, 2), "
			"(3 * placed + 2, placed, product + 2, 3); "
		"UPDATE products SET on_hand = on_hand - 1 "
			"WHERE id IN (product, product + 1, product + 2); "
		"UPDATE customers SET spent = spent + 24.50, active_at = now() "
			"WHERE id = buyer; "
		"UPDATE orders SET state = 'shipped' WHERE id = placed - 50; "
		"n := n + FOUND::integer; "
		"IF percent > 98 THEN "
			"DELETE FROM orders WHERE id = placed - 20; "
			"n := n + 4 * FOUND::integer; "
		"ELSIF percent = 1 THEN "
			"UPDATE customers SET email = md5(placed::text) || '@example.org' "
				"WHERE id = buyer; "
			"n := n + 1; "
		"END IF; "
		"RETURN n; "
	"END $$";
/* clang-format on */

static const char *const scripts[] = {tables, fill, transact, NULL};

const struct workload workload_shop = {
	.name = "shop",
	.kind = SIDE_POSTGRES,
	.n_rows = 45000,
	.tables = {"customers", "products", "orders", "order_lines",
		   WORKLOAD_MARKS},
	.scripts = scripts,
	.rejects = {.table = "order_lines",
		    .is_new = "order_id > " ORDER_RANGE,
		    .changes_per_row = 3}};
