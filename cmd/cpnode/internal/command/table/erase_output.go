package table

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// erasureResult is the output of table erase.
type erasureResult struct {
	TableID    store.TableID `json:"table_id"`
	Name       string        `json:"name"`
	Columns    []string      `json:"columns"`
	Found      int64         `json:"found"`
	Unsearched int64         `json:"unsearched"`
	// Erasure is the number that the table's erased, and later its purged, must reach. It is 0 if nothing was requested.
	Erasure int64 `json:"erasure"`
	Ended   bool  `json:"ended"`
	// Removed includes the rows of other erasures that have ended meanwhile.
	Removed   int64 `json:"removed"`
	KeepMs    int64 `json:"keep_ms"`
	HeldUntil int64 `json:"held_until"`
	// Values has the rows of each key or value. It is absent if the cluster's release does not count them.
	Values []countedValue `json:"values,omitzero"`
	// HistoryThrough is the time of the last snapshot that expires, or 0.
	HistoryThrough int64    `json:"history_through"`
	NamedColumns   []string `json:"named_columns,omitzero"`
	// OtherSpellings are the fields that differ from Columns only in spelling, if any of them keeps a value that was to be erased.
	OtherSpellings []string `json:"other_spellings,omitzero"`

	// DeletedTables are the topic's dropped tables, which the erasure deletes permanently.
	DeletedTables []store.TableID `json:"deleted_tables,omitzero"`
	// OtherTables may have the same rows, but the erasure does not cover them.
	OtherTables []store.TableID `json:"other_tables,omitzero"`

	isOfEarlierRelease bool // a node that has counted
}

// countedValue names a key or a value by its places.
type countedValue struct {
	Lines []int64 `json:"lines,omitzero"`
	Flags []int64 `json:"flags,omitzero"`
	Rows  int64   `json:"rows"`
}

func (r *erasureResult) noteValues(values []*sought) {
	for i := 0; i < len(values) && !r.isOfEarlierRelease; i++ {
		r.Values = append(r.Values, countedValue{values[i].lines, values[i].flags, values[i].rows})
	}
}

// add takes a page of a count. The unsearched rows are the same for each part of an erasure.
func (r *erasureResult) add(page *api.CountTableRowsResponse, isOfFirstPart bool) {
	r.Columns = page.Columns
	r.Found += page.Rows
	r.KeepMs = page.KeepMs
	r.HeldUntil = page.HeldUntil
	r.HistoryThrough = max(r.HistoryThrough, page.HistoryThrough)
	r.isOfEarlierRelease = r.isOfEarlierRelease || page.RowsByDigest == nil
	r.NamedColumns = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.NamedColumns, page.NamedColumns))))
	if isOfFirstPart {
		r.Unsearched += page.Unsearched
	}
}

func (e *erasure) print(text func(*output.Printer)) error {
	e.result.TableID = e.table.TableID
	e.result.Name = e.table.Name
	return e.s.Print(&e.result, text)
}

func (e *erasure) printNoCommit(p *output.Printer) {
	p.Linef("table %s has no commit, so there is nothing to erase", e.name())
	e.printResumption(p)
}

func (e *erasure) describeCount(values int) string {
	sought := output.Counted(values, "key")
	if len(e.columns) > 0 {
		sought = output.Counted(values, "value") + " of " + strings.Join(e.result.Columns, ", ")
	}
	return fmt.Sprintf("found %s in table %s for %s", output.Counted(e.result.Found, "row"), e.name(), sought)
}

// warnOfUncounted says where the data may be although the count did not find it.
func (e *erasure) warnOfUncounted() {
	if e.keyFormat != textKeys { // binary keys are compared by their bytes, whether or not those look like a schema id
		e.result.Unsearched = 0
	}
	if e.result.Unsearched > 0 {
		reason := "they have nothing in those columns, but a value that is not fully decoded; " +
			"erase those rows by --key or by --column _kafka.value, or rewrite the table first"
		if len(e.columns) == 0 {
			reason = "their keys begin like a schema id, but were not decoded; erase those rows by " +
				"--column, or by --key-format if the keys are binary"
		}
		output.Warn(e.s.Cmd, fmt.Sprintf("%s could not be searched, and will stay: %s", output.Counted(e.result.Unsearched, "row"), reason))
	}
	if e.result.Found > 0 {
		return
	}
	places := "the table's history, and the records that it does not have yet,"
	if topicconfig.TableMode.Of(e.table.Config) == topicconfig.ModeUpsert {
		places = "the table's deleted rows, its history, and the records that it does not have yet"
	}
	advice := ", so check the spelling" + e.keyFormatHint()
	if e.result.HistoryThrough != 0 && !e.result.isOfEarlierRelease {
		advice = ""
	}
	covered := "and an erasure covers those too"
	if !e.table.HasLevel13 {
		covered += ", except for records behind an open transaction"
	}
	output.Warn(e.s.Cmd, "no row matches now"+advice+"; "+places+" may still have the data, "+covered)
}

func (e *erasure) keyFormatHint() string {
	if len(e.columns) > 0 || e.keyFormat != textKeys {
		return ""
	}
	return ", and specify binary keys with --key-format"
}

// warnOfUnmatched names the places of the values that have no row. The sum of all rows does not show them, since a person has many.
func (e *erasure) warnOfUnmatched(values []*sought) {
	if unmatched := e.describeUnmatched(); unmatched != "" && len(values) > 1 {
		output.Warn(e.s.Cmd, unmatched+"; case, quotes, spaces and Unicode normalization must match the table exactly")
	}
	if e.result.isOfEarlierRelease && len(values) > 1 {
		output.Warn(e.s.Cmd, "the cluster's release does not report which of the keys or values match no row")
	}
}

// describeUnmatched returns "" if every value has a row.
func (e *erasure) describeUnmatched() string {
	var lines, flags []int64
	for _, v := range e.result.Values {
		if v.Rows == 0 {
			lines = append(lines, v.Lines...)
			flags = append(flags, v.Flags...)
		}
	}
	var places []string
	if len(flags) > 0 {
		flag := "--value"
		if len(e.columns) == 0 {
			flag = "--key"
		}
		places = append(places, flag+" number "+listNumbers(flags))
	}
	if len(lines) > 0 {
		places = append(places, fmt.Sprintf("%s of the file: %s", output.Counted(len(lines), "line"), listNumbers(lines)))
	}
	if len(places) == 0 {
		return ""
	}
	return "no row matches " + strings.Join(places, ", nor ")
}

func listNumbers(numbers []int64) string {
	const shown = 50
	slices.Sort(numbers)
	var texts []string
	for _, n := range numbers[:min(len(numbers), shown)] {
		texts = append(texts, strconv.FormatInt(n, 10))
	}
	if len(numbers) > shown {
		texts = append(texts, "and more, which -o json lists")
	}
	return strings.Join(texts, ", ")
}

// warnOfNames says that a key or a value is also the name of a column. It does not quote that name.
func (e *erasure) warnOfNames() {
	if count := len(e.result.NamedColumns); count > 0 {
		output.Warn(e.s.Cmd, fmt.Sprintf("the table has %s named like a key or a value, and an erasure does not remove column "+
			"names; afterwards, `%s table rewrite %s` drops the inferred columns that are empty",
			output.Counted(count, "column"), cli.Program, e.name()))
	}
}

// describeHistory says which snapshots the erasure expires.
func (e *erasure) describeHistory() string {
	const effect = ", which ends time travel to them and stops readers that follow the table from there"
	switch {
	case e.result.isOfEarlierRelease:
		return "all earlier snapshots expire" + effect
	case e.result.HistoryThrough != 0:
		return "the snapshots up to " + output.Time(e.result.HistoryThrough) + " expire" + effect
	case tables.BacklogOf(e.table).Records > 0:
		return "no snapshot has a match, so the history stays unless the records that are not yet in the table contain a match"
	}
	return "no snapshot has a match, so the history stays"
}

func (e *erasure) printOutcome(p *output.Printer, found string) {
	name := e.name()
	if others := e.result.OtherSpellings; len(others) > 0 {
		p.Linef("the erasure is incomplete: %s; run the command again with those fields in --column", describeSpellings(others))
	}
	if e.result.Ended {
		p.Linef("erased %s from table %s; no query finds them, not even by time travel", output.Counted(e.result.Removed, "row"), name)
		p.Line("the exception is an earlier metadata file that you have registered in another catalog, or in Glue without cpnode " +
			"having seen it; that catalog shows the rows until its files are deleted, so update or delete such a table")
	} else {
		p.Linef("%s; they are being erased", found)
	}
	if unmatched := e.describeUnmatched(); unmatched != "" && e.result.Found > 0 {
		p.Line(unmatched)
	}
	p.Linef("the last file with those rows is deleted %s after the erasure; `%s table describe %s` shows when the file is gone",
		onceToTwice(time.Duration(e.result.KeepMs)*time.Millisecond), cli.Program, name)
	if e.result.HeldUntil > 0 {
		p.Linef("a backup holds files until %s, which delays the deletion; `%s files release` ends the holds",
			output.Time(e.result.HeldUntil), cli.Program)
	}
	p.Line("a backup's hold, a failing archive or object store, unstable clocks, and table corruption can delay the deletion")
	e.printOtherCopies(p)
	e.printResumption(p)
}

func onceToTwice(d time.Duration) string {
	if d == 24*time.Hour {
		return "one to two days"
	}
	seconds := int64(d.Seconds())
	return output.Duration(seconds) + " to " + output.Duration(2*seconds)
}

func (e *erasure) printOtherCopies(p *output.Printer) {
	if e.table.State == ops.TableDetached || e.table.Finishing {
		p.Linef("the deleted topic %s has the records while it is in the trash; `%s topic delete %s --now` purges it",
			e.table.TopicName, cli.Program, e.table.TopicID)
	} else {
		p.Linef("topic %s still has the records: `%s topic delete-records` deletes them, as do retention and, after a tombstone, "+
			"compaction", e.table.TopicName, cli.Program)
	}
	p.Line("reclaim.max.dead.age.ms bounds how long deleted records then stay in the bucket and in restore points")
	if topicconfig.TableFormat.Of(e.table.Config) == topicconfig.FormatJSON {
		p.Linef("the names of the rows' fields remain as inferred columns; `%s table rewrite %s` drops the columns that are empty",
			cli.Program, e.name())
	}
	p.Line("a mirror of the bucket keeps the rows for its own window after their files are deleted here")
	p.Line("earlier restore points and backups still have the records and the rows: delete those backups, and erase again after a restore")
}

func (e *erasure) printResumption(p *output.Printer) {
	// From feature level 13 on, the topic remembers the erasure, so a resumed table omits the erased records. No erasure is
	// requested for a table without a commit.
	isRemembered := e.table.HasLevel13 && e.result.Erasure != 0
	if e.table.State == ops.TableActive || e.table.State == ops.TableDetached || isRemembered {
		return
	}
	p.Linef("the table is %s, and is missing %s of its topic; it adds those records when it is resumed, so erase again then",
		e.table.State, output.Counted(tables.BacklogOf(e.table).Records, "offset"))
}
