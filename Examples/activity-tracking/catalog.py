"""What the shop sells, with prices in dollars."""

DEPARTMENTS = {
    "coffee": {"beans": 14, "grinder": 59, "kettle": 45},
    "camping": {"tent": 189, "lantern": 29, "compass": 19},
    "writing": {"notebook": 12, "pen": 35, "ink": 9},
}
PRICES = {product: price for products in DEPARTMENTS.values() for product, price in products.items()}
