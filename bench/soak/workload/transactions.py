"""The kinds of transactions. To add one, give it a weight in MIX."""

from collections.abc import Callable

from .model import Delete, Increment, Insert, Race, Update
from .record import Transaction
from .schema import N_ACCOUNTS, Key, Row
from .writer import Writer

N_CUSTOMERS, N_STOCK, N_COUPONS, N_DOCUMENTS = 12, 60, 20, 300
N_CARTS, ITEMS_PER_CART = 5, 3


def _customer(w: Writer) -> Row:
    return {"id": w.unique(), "email": w.word(), "name": w.word(),
            "bio": w.text(), "phone": w.word()}


def _cascades(w: Writer, table: str) -> bool:
    link = w.model.schema[table].foreign_key
    return link is not None and link.cascades


def _delete_order(w: Writer, order: Key) -> Transaction:
    keys = [] if _cascades(w, "line") else w.model.find("line", "id", order[0])
    return [*(Delete("line", key) for key in keys), Delete("orders", order)]


def existing_rows(w: Writer) -> Transaction:
    """Returns the first transaction, which the initial load must copy."""
    customers = [_customer(w) for _ in range(N_CUSTOMERS)]
    orders = [{"id": w.unique(), "customer": c["id"]} for c in customers]
    return [
        Insert("customer", customers),
        Insert("orders", orders),
        Insert("line", [{"id": order["id"], "n": 0} for order in orders]),
        Insert("stock", [{"id": w.unique()} for _ in range(N_STOCK)]),
        Insert("coupon", [{"id": w.unique(), "code": w.word()}
                          for _ in range(N_COUPONS)])]


def transfer(w: Writer) -> Transaction:
    first, second = sorted(w.random.sample(range(N_ACCOUNTS), 2))
    amount = w.random.choice((-1, 1)) * w.random.randint(1, 999)
    return [Increment("account", (first,), "balance", amount),
            Increment("account", (second,), "balance", -amount),
            Insert("payment", [{"id": w.unique(), "amount": amount}])]


def edit_customer(w: Writer) -> Transaction:
    edits: list[Row] = [{"name": w.word()}, {"bio": w.text()},
                        {"name": w.word(), "phone": w.word(), "bio": None}]
    return [Update("customer", w.pick("customer"), w.random.choice(edits))]


def rotate_emails(w: Writer) -> Transaction:
    """Two or three rows swap their unique values through a spare one."""
    rows = w.model.rows["customer"]
    keys = w.random.sample(list(rows), w.random.randint(2, 3))
    emails = [w.word(), *(rows[key]["email"] for key in keys)]
    return [Update("customer", key, {"email": email})
            for key, email in zip([*keys, keys[0]], emails)]


def replace_customer(w: Writer) -> Transaction:
    """A new row takes the unique value of a deleted parent."""
    key = w.pick("customer")
    email = w.model.rows["customer"][key]["email"]
    orders = w.model.find("orders", "customer", key[0])
    return [*(change for o in orders for change in _delete_order(w, o)),
            Delete("customer", key),
            Insert("customer", [{**_customer(w), "email": email}])]


def place_order(w: Writer) -> Transaction:
    order = w.unique()
    return [
        Insert("orders", [{"id": order, "customer": w.pick("customer")[0]}]),
        Insert("line", [{"id": order, "n": n, "qty": w.unique()}
                        for n in range(w.random.randint(1, 4))])]


def change_order(w: Writer) -> Transaction:
    if not w.model.rows["orders"]:
        return place_order(w)
    order = w.pick("orders")
    if w.random.random() < 0.5:
        return _delete_order(w, order)
    values = {"customer": w.pick("customer")[0], "total": w.unique()}
    return [Update("orders", order, values),
            Update("line", (*order, 0), {"qty": w.unique()})]


def count_stock(w: Writer) -> Transaction:
    keys = w.random.sample(list(w.model.rows["stock"]),
                           w.random.choice((1, 1, 5, N_STOCK)))
    return [Update("stock", key, {"qty": w.unique()}) for key in keys]


def reinsert_stock(w: Writer) -> Transaction:
    key = w.pick("stock")
    return [Delete("stock", key),
            Insert("stock", [{"id": key[0], "note": w.text()}])]


def renumber_stock(w: Writer) -> Transaction:
    return [Update("stock", w.pick("stock"), {"id": w.unique()})]


def change_coupon(w: Writer) -> Transaction:
    key = w.pick("coupon")
    if w.random.random() < 0.5:
        return [Update("coupon", key, {"qty": w.unique()})]
    row: Row = {**w.model.rows["coupon"][key], "id": w.unique()}
    return [Delete("coupon", key), Insert("coupon", [row])]


def set_prices(w: Writer) -> Transaction:
    """Each writer changes its own column of the same rows."""
    return [Update("product", key, {f"price{w.number}": w.unique()})
            for key in sorted({(0,), w.pick("product")})]


def import_documents(w: Writer) -> Transaction:
    """A likely conflict, and then more rows than fit in one log entry."""
    return [*set_prices(w),
            *(Delete("document", key) for key in w.model.rows["document"]),
            Insert("document", [{"id": w.unique(), "body": w.text(1100)}
                                for _ in range(N_DOCUMENTS)])]


def fill_new_columns(w: Writer) -> Transaction:
    return [Update(table, w.pick(table), {column: w.unique()})
            for table, column in w.new_columns] or transfer(w)


def set_banner(w: Writer) -> Transaction:
    return [Update("banner", w.pick("banner"), {"title": w.word()})]


def share_cart(w: Writer) -> Transaction:
    """All sides insert, update and delete the same parents and children."""
    item = w.random.randrange(N_CARTS * ITEMS_PER_CART)
    cart, name = item % N_CARTS, w.word()
    cart_row: Row = {"id": cart, "name": name}
    item_row: Row = {"id": item, "cart": cart, "name": name}
    insert = w.side.INSERT_IF_ABSENT.format
    fill: Transaction = [
        Race("cart", insert(f"cart VALUES ({cart}, '{name}')"), cart_row),
        Race("item", insert(f"item VALUES ({item}, {cart}, '{name}')"),
             item_row)]
    rename: Transaction = [
        Race(table, f"UPDATE {table} SET name = '{name}' "
             f"WHERE id = {row['id']}", row)
        for table, row in (("cart", cart_row), ("item", item_row))]
    delete: Transaction = [Race("cart", f"DELETE FROM cart WHERE id = {cart}")]
    if not _cascades(w, "item"):
        delete.insert(0, Race("item", f"DELETE FROM item WHERE cart = {cart}"))
    return w.random.choice((fill, fill, rename[:1], rename[1:], delete))


Mix = dict[Callable[[Writer], Transaction], float]

MIX: Mix = {
    transfer: 20, edit_customer: 10, rotate_emails: 6, replace_customer: 4,
    place_order: 12, change_order: 10, count_stock: 6, reinsert_stock: 4,
    renumber_stock: 3, change_coupon: 6, set_prices: 6, fill_new_columns: 5,
    import_documents: 0.5,
}
BIDIRECTIONAL_MIX: Mix = {**MIX, set_banner: 6, share_cart: 12}
