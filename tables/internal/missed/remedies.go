package missed

import (
	"fmt"
	"slices"
)

const (
	newSnapshot  = `follow "Take a new snapshot" in the manual's page on upsert tables`
	convertAgain = "drop the table and enable it again, which converts the records that the topic still has"
)

// Table holds the properties of a table that affect the count and the remedies.
type Table struct {
	IsFull  bool // the table has reached its column limit
	IsKeyed bool
	IsMixed bool // the table has both rows without a schema and columns for fields
	// SplitForms holds the paths of the fields that have a column for the dotted form, and another column for the nested form.
	SplitForms []string
}

// describe returns a message with the field's problem and the remedy.
func (f Field) describe(t Table) string {
	// A rewrite decodes a record by the record's own schema, and so repairs only the rows whose schema or subject was missing or wrong.
	earlierRows := "`cpnode table rewrite` then decodes the earlier rows again and recounts them"
	if t.IsKeyed {
		earlierRows = "send the earlier records again; `cpnode table rewrite` then recounts the rows"
	}
	switch {
	case f.Cause == Respelled && slices.Contains(t.SplitForms, f.Name):
		return fmt.Sprintf("the field %.100q has one column for its dotted name and another in a struct; query both columns with "+
			"coalesce, or %s", f.Name, convertAgain)
	// Only a table from before feature level 13 has these two causes, for the columns that it cannot join automatically.
	case f.Cause == Split, f.Cause == Respelled:
		return fmt.Sprintf("the field %.100q has values in a second column, for another type or spelling; declare the field's type in "+
			"table.column.types, and run `cpnode table rewrite`; if the spellings are different fields, declare both", f.Name)
	case f.Cause == NoColumn && t.IsFull:
		return fmt.Sprintf("the table is out of columns, so read the field %.100q in _kafka.other_fields; for later rows, "+
			"`cpnode table rewrite` drops empty columns; if field names are data, give table.value.subject a schema with a map, then %s",
			f.Name, convertAgain)
	case f.Cause == NoColumn:
		return fmt.Sprintf("the field %.100q has values in _kafka.other_fields instead of a column; read them there, "+
			"and correct the producer, or add the field to the records' schema", f.Name)
	case f.Cause == Inexact:
		return fmt.Sprintf("the field %.100q has values that are rounded, null or without a column; _kafka.error has the reason, and "+
			"_kafka.value or _kafka.other_fields has the originals; for rounded numbers in plain JSON, declare a decimal or a string in "+
			"table.column.types, and run `cpnode table rewrite`; otherwise correct the schema or the producer for later rows; %s",
			f.Name, earlierRows)
	case f.Cause == WrongType:
		return fmt.Sprintf("the field %.100q has values that do not fit the type of its column, so the column has null or a rounded "+
			"number, and _kafka.other_fields has the original value; correct the producer, or declare another type in table.column.types "+
			"and run `cpnode table rewrite`", f.Name)
	case f.Cause == NoSchema && t.IsKeyed:
		return "records without a schema id have only their bytes in the column value, so queries of the other columns miss those rows; " +
			"if the records are JSON, drop the table, and enable it again with table.format=json"
	case f.Cause == NoSchema:
		return "records without a schema id have only their bytes in the column value, so queries of the other columns miss those rows; " +
			"if the records are JSON, set table.format=json, and run `cpnode table rewrite`"
	case f.Cause == Gap && !t.IsKeyed:
		return "the topic deleted or compacted records before the table had read them; produce those records again if their source " +
			"still has them; to prevent further gaps, give the topic a retention that is longer than any pause or lag of the table"
	case f.Cause == Undecoded:
		return "some records are not decoded, and _kafka.error has the reason; erase the malformed records by key, " +
			"or register the schema that the records refer to; for copies of another topic's records, " +
			"set table.value.subject; " + earlierRows
	}
	return f.describeForUpserts()
}

// describeForUpserts returns the problem and the remedy for the causes specific to upsert tables, and for unknown causes.
func (f Field) describeForUpserts() string {
	switch f.Cause {
	case NoDocument:
		return "MongoDB updates arrived without their documents, which leaves their rows empty; " +
			"set the connector's capture.mode=change_streams_update_full, and " + newSnapshot
	case Dropped:
		return fmt.Sprintf("the database has dropped or renamed the column %.100q, so only the rows that have not changed since then "+
			"have a value in that column; %s", f.Name, newSnapshot)
	case KeyChanged:
		return fmt.Sprintf("the fields of the key have changed to %.100q, so that records neither replace nor delete the earlier rows; %s",
			f.Name, newSnapshot)
	case Gap:
		return "the topic deleted or compacted records before the table had read them, so rows may be missing, outdated or not deleted; " +
			newSnapshot
	case Expired:
		return "the topic had deleted its first records before the table was created, so keys without a later record have no row; " +
			newSnapshot
	case Keyless:
		return "records without a key have no row in an upsert table; give the records keys, for example with Debezium's " +
			"message.key.columns, and " + newSnapshot + "; or drop the table, and enable it again with table.mode=append"
	case NumericKey:
		return "some keys look like 8-byte numbers, and the table has decoded other keys with a schema; a large number can look " +
			"like a schema id, so different keys may share one row; if the keys have no schema, drop the table, and enable it again " +
			"with table.key.format=raw"
	case Truncate:
		return fmt.Sprintf("a TRUNCATE of %.200q was not applied to the rows of that database table alone, because the topic may "+
			"also have rows of other tables; %s", f.Name, newSnapshot)
	}
	return "a later release has reported an unknown cause: " + string(f.Cause)
}
