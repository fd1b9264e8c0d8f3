"""The web application of the stack `crowded`. An order needs PostgreSQL, a block and an inode."""

import contextlib
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psycopg2
import redis

carts = redis.Redis(socket_timeout=3)


def query(text: str, *values: object) -> list[tuple[Any, ...]]:
    with contextlib.closing(psycopg2.connect(dbname="postgres")) as connection, connection, connection.cursor() as cursor:
        cursor.execute(text, values)
        return list(cursor.fetchall())


def page(request: dict[str, Any]) -> str:
    path = request["PATH_INFO"]
    if request["REQUEST_METHOD"] == "POST":
        item = request["wsgi.input"].read().decode()
        Path(os.environ["RECEIPTS"], f"{item}.txt").write_text(f"Thank you for {item}.\n")
        return str(query("insert into orders values (%s) returning item", item))
    if path == "/orders":
        return str(query("select item from orders"))
    if path == os.environ["SLOW_PAGE"]:
        # It holds a worker, but needs no processor. So the load of the machine doesn't change a flood.
        time.sleep(float(os.environ["SLOW_SECONDS"]))
        return "No results"
    if path == "/":
        return f"Welcome to {query('select count(*) from orders')[0][0]} orders and {carts.dbsize()} carts"
    return f"An article about {path}"


def application(request: dict[str, Any], start: Callable[..., object]) -> list[bytes]:
    text = page(request)
    start("200 OK", [("Content-Type", "text/plain")])
    return [text.encode()]
