"""ClickHouse, as the library chdb. It reads a table from its directory, at the metadata file that the catalog has."""
import json

from chdb.session import Session

from formats import Json
from topics import Topic


class ClickHouse:
    def __init__(self) -> None:
        self.session = Session()

    def rows(self, topic: Topic, columns: str) -> list[Json]:
        table = topic.describe()
        folder = table["location"].removeprefix("file://")
        source = f"icebergLocal('{folder}', SETTINGS iceberg_metadata_file_path = '{table['metadata']}')"
        query = f"SELECT {columns} FROM {source} SETTINGS max_threads = 1, output_format_json_quote_64bit_integers = 0"
        return [json.loads(line) for line in self.session.query(query, "JSONEachRow").bytes().splitlines()]
