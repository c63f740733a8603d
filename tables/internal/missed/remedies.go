package missed

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/columntypes"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// RewriteCommand is the command that most remedies contain. A table can be renamed, so whoever shows a remedy inserts the table's name.
const RewriteCommand = "cpnode table rewrite TABLE"

const (
	rewrite      = "`" + RewriteCommand + "`"
	newSnapshot  = `follow "Take a new snapshot" in the manual's page on upsert tables`
	convertAgain = "drop the table and enable it again, which converts the records that the topic still has"
)

// Table holds the properties of a table that affect the count and the remedies.
type Table struct {
	IsKeyed bool
	IsMixed bool // the table has both rows without a schema and columns for fields
	// SplitForms holds the paths of the fields that have a column for the dotted form, and another column for the nested form.
	SplitForms []string
	// Declared holds the declarations of table.column.types, and Waiting those that only a rewrite applies.
	Declared, Waiting []columntypes.Declaration
}

// findIn returns the declaration of the field, or nil.
func (f Field) findIn(all []columntypes.Declaration) *columntypes.Declaration {
	at := slices.IndexFunc(all, func(d columntypes.Declaration) bool { return declared.AreSpellings(d.Field(), f.Name) })
	if at < 0 {
		return nil
	}
	return &all[at]
}

// plainName matches the names that are safe in a shell command. Producers choose the names, and operators paste the command.
var plainName = regexp.MustCompile(`^[\pL\pN_@][\pL\pN_@./-]{0,99}$`)

// declareAs returns the command that gives the field a type in all rows.
func (f Field) declareAs(typ string) string {
	name := f.Name
	if !plainName.MatchString(name) {
		name = "FIELD"
	}
	if strings.Contains(typ, "<") {
		return fmt.Sprintf("`%s --declare '%s:%s'`", RewriteCommand, name, typ)
	}
	return fmt.Sprintf("`%s --declare %s:%s`", RewriteCommand, name, typ)
}

// DescribeLeftOut returns a note about the fields that have no column, given the paths of the nested objects that have such fields.
func DescribeLeftOut(objects []string) string {
	const where = "have no column, and are only in _kafka.other_fields"
	if len(objects) == 0 {
		return fmt.Sprintf("some fields %s; %s gives a field a column", where, Field{}.declareAs("TYPE"))
	}
	f := Field{Name: objects[0]}
	return fmt.Sprintf("some keys of %.100q %s; %s stores all keys in one column", f.Name, where, f.declareAs("map<json>"))
}

// describe returns a message with the field's problem and the remedy.
func (f Field) describe(t Table) string {
	// A rewrite decodes a record by the record's own schema, and so repairs only the rows whose schema or subject was missing or wrong.
	earlierRows := rewrite + " then decodes the earlier rows again"
	if t.IsKeyed {
		earlierRows = "send the earlier records again; " + rewrite + " then recounts the rows"
	}
	switch {
	case f.Cause == Respelled && slices.Contains(t.SplitForms, f.Name):
		return fmt.Sprintf("the field %.100q has one column for its dotted name and another in a struct; query both columns with "+
			"coalesce, or %s", f.Name, convertAgain)
	case f.concernsType():
		return fmt.Sprintf("the field %.100q %s", f.Name, f.describeType(t))
	case f.Cause == NoColumn:
		return fmt.Sprintf("the field %.100q has values in _kafka.other_fields instead of a column; correct the producer or the "+
			"schema; if the field has no column, %s gives the field one", f.Name, f.declareAs("TYPE"))
	case f.Cause == NoSchema && t.IsKeyed:
		return "records without a schema id have only their bytes in the column value, so queries of the other columns miss those rows; " +
			"if the records are JSON, drop the table, and enable it again with table.format=json"
	case f.Cause == NoSchema:
		return "records without a schema id have only their bytes in the column value, so queries of the other columns miss those rows; " +
			"with table.format=json, " + rewrite + " decodes the records that are JSON"
	case f.Cause == Gap && !t.IsKeyed:
		return "the topic deleted or compacted records before the table had read them; produce those records again if their source " +
			"still has them; to prevent further gaps, give the topic a retention that is longer than any pause or lag of the table"
	case f.Cause == Undecoded:
		return "some records are not decoded; _kafka.value has their bytes, and _kafka.error has the reason; correct the producer of " +
			"malformed records; if a schema is missing, register the schema, or set table.value.subject for copies of another topic's " +
			"records; " + earlierRows
	}
	return f.describeForUpserts()
}

// concernsType reports whether a declared type can remove the cause.
func (f Field) concernsType() bool {
	return slices.Contains([]Cause{WrongType, Inexact, Split, Respelled}, f.Cause)
}

// describeType returns the rest of the sentence about a field whose cause concerns its type.
func (f Field) describeType(t Table) string {
	const originals = "so the column has null or a rounded number, and _kafka.other_fields has the original"
	waiting, declaration := f.findIn(t.Waiting), f.findIn(t.Declared)
	switch {
	case waiting != nil:
		return fmt.Sprintf("has values that are missing from its column; %s applies the declared type %s", rewrite, waiting.Type)
	// Only a table from before feature level 13 has these two causes, for the columns that it cannot join automatically.
	case f.Cause == Split, f.Cause == Respelled:
		return fmt.Sprintf("has values in a second column, for another type or spelling; %s joins the columns with the type that you "+
			"choose; if the spellings are different fields, declare both", f.declareAs("TYPE"))
	case declaration != nil:
		return fmt.Sprintf("has values that do not fit the declared type %s, %s; correct the producer, or declare another type with %s",
			declaration.Type, originals, f.declareAs("TYPE"))
	case f.Cause == WrongType:
		return fmt.Sprintf("has values that do not fit the type of its column, %s; correct the producer, or keep every value as text "+
			"with %s", originals, f.declareAs(columntypes.String))
	}
	return "has values that are rounded or null; _kafka.error has the reason, and _kafka.value or _kafka.other_fields has the original; " +
		"correct the schema or the producer; for rounded numbers in plain JSON, " + f.declareAs(columntypes.String) + " keeps every digit"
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
