package convert

import (
	"cmp"
	"strconv"
	"strings"
)

// A source position only orders events that have the same timestamp, and so may omit the high bits of a counter that seldom changes. Tables
// store positions, so the way they are packed must never change.

// positionOf returns the position of a change in the source database's log, or 0 if unknown. member returns a member of the envelope's
// source block as text, or "" for an absent member.
func positionOf(member func(name string) string) int64 {
	if lsn := member("lsn"); lsn != "" { // PostgreSQL
		return number(lsn, 10)
	}
	if file := member("file"); file != "" {
		return binlogPosition(file, member("pos"), member("row"))
	}
	// SQL Server logs the changes of one row in the order of their transactions. Snapshot reads have only commit_lsn.
	if lsn := cmp.Or(member("change_lsn"), member("commit_lsn")); lsn != "" {
		return sqlServerPosition(lsn, member("event_serial_no"))
	}
	return number(member("scn"), 10) // Oracle
}

// binlogPosition packs a MySQL or MariaDB position: 15 bits for the binlog file's number, 32 for the event's position in the file, and 16
// for the row within the event.
func binlogPosition(file, pos, row string) int64 {
	fileNumber := lowBits(number(file[strings.LastIndex(file, ".")+1:], 10), 15)
	return fileNumber<<48 | lowBits(number(pos, 10), 32)<<16 | atMostBits(number(row, 10), 16)
}

// sqlServerPosition packs a log sequence number such as 00000027:00000758:0005, with 13 bits for the virtual log file, 32 for the block, 16
// for the slot, and 2 for the event's serial number within one change.
func sqlServerPosition(lsn, serial string) int64 {
	parts := strings.Split(lsn, ":")
	if len(parts) != 3 {
		return 0
	}
	file := lowBits(number(parts[0], 16), 13)
	block := lowBits(number(parts[1], 16), 32)
	slot := lowBits(number(parts[2], 16), 16)
	return file<<50 | block<<18 | slot<<2 | atMostBits(number(serial, 10), 2)
}

// number parses an integer, and returns 0 if the text is not a number.
func number(text string, base int) int64 {
	n, err := strconv.ParseInt(text, base, 64)
	if err != nil {
		return 0
	}
	return n
}

func lowBits(n int64, bits int) int64    { return n & (1<<bits - 1) }
func atMostBits(n int64, bits int) int64 { return min(max(n, 0), 1<<bits-1) }
