"""The table in PostgreSQL that copies.py captures, and its random changes."""
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from capture import Postgres
from topics import wait_until

# The notes are so large that PostgreSQL stores them outside the row, and Debezium leaves them out of an update that keeps them.
NOTE = "(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 100))"
# A few keys change often. Most change seldom, so that no later change mends a wrong row before the comparison.
HOT_KEYS, ALL_KEYS = 30, 2000
FILL = f"""INSERT INTO people (id, total, note, tags) SELECT id, id, {NOTE}, ARRAY[{NOTE}] FROM generate_series(0, {ALL_KEYS}) id
           WHERE random() < 0.3 ON CONFLICT DO NOTHING"""


class People:
    def __init__(self, db: Postgres, seed: int) -> None:
        self.db = db
        self.random = random.Random(seed)
        self.changes = 0
        db.run(f"""CREATE TABLE people (id int PRIMARY KEY, total numeric(10,2), note text, tags text[]);
                   ALTER TABLE people ALTER note SET STORAGE EXTERNAL, ALTER tags SET STORAGE EXTERNAL; {FILL}""")

    def statement(self) -> str:
        key = self.random.randrange(self.random.choice([HOT_KEYS, ALL_KEYS]))
        return self.random.choice([
            f"INSERT INTO people (id, total, note, tags) VALUES ({key}, {key}.25, {NOTE}, ARRAY[{NOTE}]) ON CONFLICT DO NOTHING",
            f"INSERT INTO people (id, note) VALUES ({key}, 'short') ON CONFLICT DO NOTHING",
            f"UPDATE people SET total = total + 1.5 WHERE id = {key}",
            f"UPDATE people SET total = total - 0.25 WHERE id BETWEEN {key} AND {key} + 4",
            f"UPDATE people SET note = {NOTE} WHERE id = {key}",
            f"DELETE FROM people WHERE id = {key}"])

    def change_until(self, stop: threading.Event) -> None:
        while not stop.wait(0.3):
            statements = [self.statement() for _ in range(15)]
            self.db.run(";\n".join(statements))
            self.changes += len(statements)

    @contextmanager
    def changing(self) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            changer = pool.submit(self.change_until, stop)
            try:
                yield
            finally:
                stop.set()
                changer.result()

    def await_changes(self, count: int) -> None:
        goal = self.changes + count
        wait_until(f"the database has had {count} more changes", lambda: self.changes >= goal)
