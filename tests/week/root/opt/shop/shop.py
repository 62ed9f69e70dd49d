# SPDX-License-Identifier: GPL-2.0
"""The application server. Each worker keeps its connections to the database and the cache."""
import os
import socket

import psycopg2

VERSION = int(os.environ["VERSION"])
TIMEOUT = 10
connections = {}


def with_connection(connect, use):
    """Like a connection pool, this replaces a stale connection once."""
    for is_last in connect not in connections, True:
        try:
            connections[connect] = connections.get(connect) or connect()
            return use(connections[connect])
        except (OSError, psycopg2.Error):
            connections.pop(connect, None)
            if is_last:
                raise


def database():
    connection = psycopg2.connect("host=127.0.0.1 user=postgres sslmode=disable", connect_timeout=TIMEOUT,
                                  tcp_user_timeout=1000 * TIMEOUT)
    connection.autocommit = True
    connection.cursor().execute("select pg_advisory_xact_lock(1);"
                                "create table if not exists orders (client text, n int, unique (client, n))")
    return connection.cursor()


def cache():
    return socket.create_connection(("127.0.0.1", 6379), TIMEOUT).makefile("rwb", 0)


def order(client, number):
    def insert(cursor):
        cursor.execute("insert into orders values (%s, %s) on conflict do nothing;"
                       "select count(*) from orders where client = %s", (client, number, client))
        return cursor.fetchone()[0]
    return with_connection(database, insert)


def visit():
    def count(stream):
        stream.write(b"SETNX run %d\r\nINCRBY run 0\r\nINCR visits\r\n" % int.from_bytes(os.urandom(4)))
        replies = [stream.readline()[1:].strip().decode() for _ in range(3)]
        if not all(replies):
            raise OSError("the cache has closed the connection")
        return " ".join(replies[1:])
    return with_connection(cache, count)


def app(environment, respond):
    _, page, *words = environment["PATH_INFO"].split("/")
    try:
        status, body = "200 OK", {"version": lambda: VERSION, "order": order, "visit": visit}[page](*words)
    except (OSError, psycopg2.Error) as error:
        status, body = "503 Unavailable", repr(error)
    respond(status, [])
    return [str(body).encode()]
