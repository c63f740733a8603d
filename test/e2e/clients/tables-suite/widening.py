"""A column of integers widens to doubles in several passes. The engines must sum it right before, during and after the passes."""
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

from pyspark.errors import AnalysisException

from engines import Engine
from suite import Suite, type_name
from topics import Cluster, Topic, cpnode

ROWS = 600
# The node has little memory, so this much random text makes a widening take several passes.
NOTE_BYTES = 32 << 10
FRACTION = 0.5
BEFORE = (ROWS, sum(range(ROWS)))
AFTER = (ROWS + 1, BEFORE[1] + FRACTION)


def table_of_integers(cluster: Cluster, mode: str) -> Topic:
    topic = Topic(cluster, f"widening-{mode}", table_format="json", mode=mode)
    for n in range(ROWS):
        topic.write(None, json.dumps({"amount": n, "note": os.urandom(NOTE_BYTES).hex()}).encode(), str(n).encode())
        if n % 100 == 99:
            topic.await_table()
    return topic


def count_and_sum(engine: Engine, topic: Topic) -> tuple[int, float]:
    """Spark rejects a query if a column changes between its analysis and its execution, and asks for the query again."""
    try:
        return engine.count_and_sum(topic.table, "amount", "true")
    except AnalysisException as error:
        assert "INCOMPATIBLE_TABLE_CHANGE_AFTER_ANALYSIS" in str(error), error
        return engine.count_and_sum(topic.table, "amount", "true")


def widening(suite: Suite, topic: Topic) -> None:
    def widen() -> None:
        time.sleep(1)
        cpnode("topic", "produce", topic.name, "-K", "=", stdin=f'last={{"amount": {FRACTION}}}\n')

    def await_last_row(engine: Engine) -> None:
        deadline = time.monotonic() + 120
        with suite.check(f"the sums of {topic.name} while it widens", engine):
            while (found := count_and_sum(engine, topic)) != AFTER:
                assert found == BEFORE and time.monotonic() < deadline, found

    first = suite.pyiceberg.load(topic.table).current_snapshot().sequence_number
    with ThreadPoolExecutor(len(suite.engines) + 1) as pool:
        for task in [pool.submit(widen), *[pool.submit(await_last_row, engine) for engine in suite.engines]]:
            task.result()

    table = suite.pyiceberg.load(topic.table)
    snapshots = [snapshot for snapshot in table.snapshots() if snapshot.sequence_number > first]
    with suite.check(f"the passes and the columns of {topic.name}"):
        assert len(snapshots) > 2, "the widening had only one pass"
        assert {column.name: type_name(column.field_type) for column in table.schema().fields[2:]} == {"amount": "double", "note": "string"}
    # The live queries may have missed a pass, so each engine also reads each snapshot.
    for snapshot in snapshots:
        want = AFTER if snapshot.summary["total-records"] == str(AFTER[0]) else BEFORE
        for engine in suite.engines:
            with suite.check(f"snapshot {snapshot.sequence_number} of {topic.name}", engine):
                values = engine.values_at(topic.table, "amount", snapshot.snapshot_id)
                assert (len(values), sum(values)) == want
