/* A workload derived from TPC-C, and not comparable with its results: the nine
 * tables with their composite keys and all ten foreign keys, and the three
 * transactions that write, in the ratio 45 : 43 : 4. There are two warehouses
 * of ten districts, and the other tables are scaled down in proportion.
 * Customers and items are chosen uniformly. */
#include "bench/workload.h"

/* Each customer per district accounts for about 366 rows in all tables. */
#define SIZES                                                \
	"n_customers integer := greatest(4, n_rows / 366); " \
	"n_items integer := n_customers * 100 / 3; "
#define ADDRESS_COLUMNS                                                  \
	"street_1 varchar(20), street_2 varchar(20), city varchar(20), " \
	"state char(2), zip char(9), "
#define ADDRESS "noise(15), noise(15), noise(15), noise(2), noise(9), "

static const char tables[] =
	"CREATE TABLE warehouse (w_id integer PRIMARY KEY, "
	"w_name varchar(10), " ADDRESS_COLUMNS
	"w_tax numeric(4,4), w_ytd numeric(14,2));"
	"CREATE TABLE district (d_w_id integer REFERENCES warehouse, "
	"d_id integer, d_name varchar(10), " ADDRESS_COLUMNS
	"d_tax numeric(4,4), d_ytd numeric(14,2), d_next_o_id integer, "
	"PRIMARY KEY (d_w_id, d_id));"
	"CREATE TABLE customer (c_w_id integer, c_d_id integer, c_id integer, "
	"c_first varchar(16), c_middle char(2), "
	"c_last varchar(16), " ADDRESS_COLUMNS
	"c_phone char(16), c_since timestamp, c_credit char(2), "
	"c_credit_lim numeric(12,2), c_discount numeric(4,4), "
	"c_balance numeric(12,2), c_ytd_payment numeric(12,2), "
	"c_payment_cnt integer, c_delivery_cnt integer, c_data varchar(500), "
	"PRIMARY KEY (c_w_id, c_d_id, c_id), "
	"FOREIGN KEY (c_w_id, c_d_id) REFERENCES district);"
	"CREATE INDEX customer_by_name "
	"ON customer (c_w_id, c_d_id, c_last, c_first);"
	"CREATE TABLE history (h_c_w_id integer, h_c_d_id integer, "
	"h_c_id integer, h_w_id integer, h_d_id integer, h_date timestamp, "
	"h_amount numeric(6,2), h_data varchar(24), "
	"FOREIGN KEY (h_c_w_id, h_c_d_id, h_c_id) REFERENCES customer, "
	"FOREIGN KEY (h_w_id, h_d_id) REFERENCES district);"
	"ALTER TABLE history REPLICA IDENTITY FULL;"
	"CREATE TABLE item (i_id integer PRIMARY KEY, i_im_id integer, "
	"i_name varchar(24), i_price numeric(5,2), i_data varchar(50));"
	"CREATE TABLE stock (s_w_id integer REFERENCES warehouse, "
	"s_i_id integer REFERENCES item, s_quantity integer, s_ytd integer, "
	"s_order_cnt integer, s_remote_cnt integer, s_data varchar(50), "
	"s_dist_01 char(24), s_dist_02 char(24), s_dist_03 char(24), "
	"s_dist_04 char(24), s_dist_05 char(24), s_dist_06 char(24), "
	"s_dist_07 char(24), s_dist_08 char(24), s_dist_09 char(24), "
	"s_dist_10 char(24), PRIMARY KEY (s_w_id, s_i_id));"
	"CREATE TABLE orders (o_w_id integer, o_d_id integer, o_id integer, "
	"o_c_id integer, o_entry_d timestamp, o_carrier_id integer, "
	"o_ol_cnt integer, o_all_local integer, "
	"PRIMARY KEY (o_w_id, o_d_id, o_id), "
	"UNIQUE (o_w_id, o_d_id, o_c_id, o_id), "
	"FOREIGN KEY (o_w_id, o_d_id, o_c_id) REFERENCES customer);"
	"CREATE TABLE new_order (no_w_id integer, no_d_id integer, "
	"no_o_id integer, PRIMARY KEY (no_w_id, no_d_id, no_o_id), "
	"FOREIGN KEY (no_w_id, no_d_id, no_o_id) REFERENCES orders);"
	"CREATE TABLE order_line (ol_w_id integer, ol_d_id integer, "
	"ol_o_id integer, ol_number integer, ol_supply_w_id integer, "
	"ol_i_id integer, ol_delivery_d timestamp, ol_quantity integer, "
	"ol_amount numeric(6,2), ol_dist_info char(24), "
	"PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number), "
	"FOREIGN KEY (ol_w_id, ol_d_id, ol_o_id) REFERENCES orders, "
	"FOREIGN KEY (ol_supply_w_id, ol_i_id) REFERENCES stock)";

static const char noise[] =
	"CREATE FUNCTION noise(len integer) RETURNS text LANGUAGE sql AS $$ "
	"SELECT rpad('', len, md5(random()::text)) $$";

/* Each customer has one order, and the last 30% are not delivered. */
/* clang-format off */
static const char fill[] =
	"CREATE PROCEDURE fill(n_rows bigint) LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
	"BEGIN "
		"INSERT INTO warehouse "
			"SELECT w, noise(8), " ADDRESS "0.1, 300000 "
			"FROM generate_series(1, 2) w; "
		"INSERT INTO district "
			"SELECT w_id, d, noise(8), " ADDRESS "0.1, 30000, n_customers + 1 "
			"FROM warehouse, generate_series(1, 10) d; "
		"INSERT INTO customer "
			"SELECT d_w_id, d_id, c, noise(12), 'OE', noise(12), " ADDRESS
				"noise(16), localtimestamp, "
				"CASE c % 10 WHEN 0 THEN 'BC' ELSE 'GC' END, "
				"50000, 0.25, -10, 10, 1, 0, noise(400) "
			"FROM district, generate_series(1, n_customers) c; "
		"INSERT INTO history "
			"SELECT c_w_id, c_d_id, c_id, c_w_id, c_d_id, "
				"localtimestamp, 10, noise(18) "
			"FROM customer; "
		"INSERT INTO item "
			"SELECT i, pick(10000, 0, 1), noise(19), pick(100, 0, 1), noise(38) "
			"FROM generate_series(1, n_items) i; "
		"INSERT INTO stock "
			"SELECT w_id, i_id, 9 + pick(91, 0, 1), 0, 0, 0, noise(38), "
				"noise(24), noise(24), noise(24), noise(24), noise(24), "
				"noise(24), noise(24), noise(24), noise(24), noise(24) "
			"FROM warehouse, item; "
		"INSERT INTO orders "
			"SELECT c_w_id, c_d_id, c_id, c_id, localtimestamp, "
				"CASE WHEN c_id <= 0.7 * n_customers THEN pick(10, 0, 1) END, "
				"4 + pick(11, 0, 1), 1 "
			"FROM customer; "
		"INSERT INTO new_order "
			"SELECT o_w_id, o_d_id, o_id FROM orders "
			"WHERE o_carrier_id IS NULL; "
		"INSERT INTO order_line "
			"SELECT o_w_id, o_d_id, o_id, k, o_w_id, pick(n_items, 0, 1), "
				"CASE WHEN o_carrier_id IS NOT NULL THEN o_entry_d END, "
				"5, pick(500, 0, 1), noise(24) "
			"FROM orders, generate_series(1, o_ol_cnt) k; "
	"END $$";
/* clang-format on */

/* One line in 100 is supplied by the warehouse `remote`. */
/* clang-format off */
static const char new_order[] =
	"CREATE FUNCTION place_order(w integer, remote integer, "
	"n_customers integer, n_items integer) "
	"RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE "
		"d integer := pick(10, 0, 1); "
		"n_lines integer := 4 + pick(11, 0, 1); "
		"o integer; "
		"i integer; "
		"supplier integer; "
		"units integer; "
		"info text; "
	"BEGIN "
		"UPDATE district SET d_next_o_id = d_next_o_id + 1 "
			"WHERE d_w_id = w AND d_id = d "
			"RETURNING d_next_o_id - 1 INTO o; "
		"INSERT INTO orders "
			"VALUES (w, d, o, pick(n_customers, 0, 1), localtimestamp, NULL, n_lines, 1); "
		"INSERT INTO new_order VALUES (w, d, o); "
		"FOR k IN 1 .. n_lines LOOP "
			"i := pick(n_items, 0, 1); "
			"units := pick(10, 0, 1); "
			"supplier := CASE WHEN random() < 0.01 THEN remote ELSE w END; "
			"UPDATE stock "
				"SET s_quantity = s_quantity - units + "
					"CASE WHEN s_quantity < units + 10 THEN 91 ELSE 0 END, "
					"s_ytd = s_ytd + units, s_order_cnt = s_order_cnt + 1, "
					"s_remote_cnt = s_remote_cnt + (supplier <> w)::integer "
				"WHERE s_w_id = supplier AND s_i_id = i "
				"RETURNING s_dist_01 INTO info; "
			"INSERT INTO order_line "
				"VALUES (w, d, o, k, supplier, i, NULL, units, "
					"units * (i % 100 + 1), info); "
		"END LOOP; "
		"RETURN 3 + 2 * n_lines; "
	"END $$";
/* clang-format on */

/* 15 customers in 100 belong to the warehouse `remote`. */
/* clang-format off */
static const char payment[] =
	"CREATE FUNCTION pay(w integer, remote integer, n_customers integer) "
	"RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE "
		"d integer := pick(10, 0, 1); "
		"c integer := pick(n_customers, 0, 1); "
		"home integer := CASE WHEN random() < 0.15 THEN remote ELSE w END; "
		"amount numeric(6,2) := pick(500000, 0, 1) / 100.0; "
	"BEGIN "
		"UPDATE warehouse SET w_ytd = w_ytd + amount WHERE w_id = w; "
		"UPDATE district SET d_ytd = d_ytd + amount WHERE d_w_id = w AND d_id = d; "
		"UPDATE customer "
			"SET c_balance = c_balance - amount, "
				"c_ytd_payment = c_ytd_payment + amount, "
				"c_payment_cnt = c_payment_cnt + 1, "
				"c_data = CASE c_credit "
					"WHEN 'BC' "
					"THEN left(concat_ws(' ', c, d, w, amount, c_data), 500) "
					"ELSE c_data END "
			"WHERE c_w_id = home AND c_d_id = d AND c_id = c; "
		"INSERT INTO history "
			"VALUES (home, d, c, w, d, localtimestamp, amount, noise(18)); "
		"RETURN 4; "
	"END $$";
/* clang-format on */

/* The oldest open order of each district. */
/* clang-format off */
static const char delivery[] =
	"CREATE FUNCTION deliver(w integer) RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE "
		"carrier integer := pick(10, 0, 1); "
		"n integer := 0; "
		"o integer; "
		"c integer; "
		"n_lines integer; "
		"total numeric; "
	"BEGIN "
		"FOR d IN 1 .. 10 LOOP "
			"SELECT min(no_o_id) INTO o FROM new_order "
				"WHERE no_w_id = w AND no_d_id = d; "
			"CONTINUE WHEN o IS NULL; "
			"DELETE FROM new_order "
				"WHERE no_w_id = w AND no_d_id = d AND no_o_id = o; "
			"UPDATE orders SET o_carrier_id = carrier "
				"WHERE o_w_id = w AND o_d_id = d AND o_id = o "
				"RETURNING o_c_id INTO c; "
			"WITH sent AS ("
				"UPDATE order_line SET ol_delivery_d = localtimestamp "
				"WHERE ol_w_id = w AND ol_d_id = d AND ol_o_id = o "
				"RETURNING ol_amount) "
			"SELECT count(*), sum(ol_amount) INTO n_lines, total FROM sent; "
			"UPDATE customer "
				"SET c_balance = c_balance + total, "
					"c_delivery_cnt = c_delivery_cnt + 1 "
				"WHERE c_w_id = w AND c_d_id = d AND c_id = c; "
			"n := n + 3 + n_lines; "
		"END LOOP; "
		"RETURN n; "
	"END $$";
/* clang-format on */

/* With two sides, each has one warehouse and uses no other. */
/* clang-format off */
static const char transact[] =
	"CREATE FUNCTION transact(n_rows bigint, side integer, n_sides integer) "
	"RETURNS integer LANGUAGE plpgsql AS $$ "
	"DECLARE " SIZES
		"w integer := pick(2, side, n_sides); "
		"remote integer := CASE n_sides WHEN 1 THEN 3 - w ELSE w END; "
		"kind integer := pick(92, 0, 1); "
	"BEGIN "
		"IF kind <= 45 THEN "
			"RETURN place_order(w, remote, n_customers, n_items); "
		"ELSIF kind <= 88 THEN "
			"RETURN pay(w, remote, n_customers); "
		"END IF; "
		"RETURN deliver(w); "
	"END $$";
/* clang-format on */

static const char *const scripts[] = {tables,  noise,    fill,     new_order,
				      payment, delivery, transact, NULL};

const struct workload workload_tpcc = {
	.name = "tpcc",
	.kind = SIDE_POSTGRES,
	.n_rows = 50000,
	.tables = {"warehouse", "district", "customer", "history", "item",
		   "stock", "orders", "new_order", "order_line",
		   WORKLOAD_MARKS},
	.scripts = scripts,
	.two_way_script =
		"ALTER TABLE history REPLICA IDENTITY DEFAULT, "
		"ADD h_id uuid PRIMARY KEY DEFAULT md5(random()::text)::uuid"};
