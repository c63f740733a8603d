package auditlog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
)

var quiet = slog.New(slog.DiscardHandler)

func change(resource string) access.AuditEvent {
	return access.AuditEvent{Kind: access.AuditChange, User: "User:ada", Resource: resource, Outcome: access.AuditOK}
}

func denial(user string, topic int) access.AuditEvent {
	return access.AuditEvent{Kind: access.AuditDenial, User: user, Resource: fmt.Sprint(topic), Outcome: "denied", Routine: true}
}

func parse(t *testing.T, text []byte) (lines []line) {
	for encoded := range bytes.Lines(text) {
		var l line
		require.NoError(t, json.Unmarshal(encoded, &l), "%s", encoded)
		lines = append(lines, l)
	}
	return lines
}

// written returns the lines between the first and the last of a log that is used as given.
func written(t *testing.T, use func(*Log)) []line {
	var out bytes.Buffer
	l := newLog(&out, "n1", quiet)
	require.NoError(t, l.Start("1.2.3"))
	use(l)
	require.NoError(t, l.Close())
	l.out.Flush(time.Minute)
	lines := parse(t, out.Bytes())
	require.Equal(t, []string{"start", "1.2.3", "stop"}, []string{lines[0].Event, lines[0].Details, lines[len(lines)-1].Event})
	return lines[1 : len(lines)-1]
}

func TestTextOfClientsIsEscapedAndKept(t *testing.T) {
	const hostile = "a\"}\n{\"event\":\"login\"}\r\x1b[2J\x7f\u009b\u202e\u2028\U000e0041 größe 😀"
	event := change(hostile + "\xff")
	text := lineOf(&event).encode("n1", time.Now())
	require.False(t, bytes.ContainsFunc(text[:len(text)-1], func(r rune) bool { return !unicode.IsPrint(r) }), "%q", text)
	require.Contains(t, string(text), "größe 😀")
	require.Equal(t, hostile+"\ufffd", parse(t, text)[0].Resource)
}

func TestUsesOfTopicsAreLimitedOnlyByTheGuard(t *testing.T) {
	const topics = maxSeriesOfClient + 1
	lines := written(t, func(l *Log) {
		for topic := range topics {
			l.Record(access.AuditEvent{
				Kind: access.AuditRead, Port: access.PortKafka, Resource: fmt.Sprint(topic), Outcome: access.AuditOK,
			})
		}
		require.Zero(t, l.Dropped())
		l.Record(access.AuditEvent{Kind: access.AuditDropped, Outcome: "too many"})
		require.EqualValues(t, 1, l.Dropped())
	})
	require.Len(t, lines, topics+1)
	require.Equal(t, eventDropped, lines[topics].Event)
}

func TestRepetitionsAreCountedButChangesAreNot(t *testing.T) {
	lines := written(t, func(l *Log) {
		for i := range 5 {
			l.Record(change("same"))
			repeated := denial("User:bob", 0)
			repeated.Details = fmt.Sprint(i)
			l.Record(repeated)
		}
		l.endInterval()
		l.Record(denial("User:bob", 0)) // the series continues
		l.endInterval()
		l.endInterval()
		require.Empty(t, l.repeats.classes[class{access.AuditDenial, true}].ofClient)
		l.Record(denial("User:bob", 0))
		require.Zero(t, l.Dropped())
	})
	var got []string
	for _, l := range lines {
		got = append(got, fmt.Sprint(l.Event, " ", l.Details, " ", l.Count))
	}
	const changed = "change  0"
	require.Equal(t, []string{changed, "denial 0 0", changed, changed, changed, changed, "denial 4 4", "denial  1", "denial  0"}, got)
}

func TestOneClientCrowdsOutNoOther(t *testing.T) {
	const excess = 7
	lines := written(t, func(l *Log) {
		for i := range maxSeriesOfClient + excess {
			l.Record(denial("User:mallory", i))
			l.Record(access.AuditEvent{Kind: access.AuditLogin, User: fmt.Sprint("User:", i), Address: "192.0.2.1", Outcome: "unknown"})
		}
		l.Record(denial("User:bob", 0))
		l.Record(access.AuditEvent{Kind: access.AuditLogin, User: "User:bob", Address: "192.0.2.1", Outcome: "OK", Routine: true})
	})
	counts := map[string]int{}
	for _, l := range lines {
		switch {
		case l.Event == eventDropped:
			counts[l.Action+" of "+l.User+l.Address] += l.Count
		case l.User == "User:bob":
			counts["bob"]++
		default:
			counts[l.Event]++
		}
	}
	require.Equal(t, map[string]int{
		"denial": maxSeriesOfClient, "login": maxSeriesOfClient, "bob": 2, "denial of User:mallory": excess, "login of 192.0.2.1": excess,
	}, counts)
}

func TestManyClientsTakeBoundedMemory(t *testing.T) {
	r := newRepeats()
	for i := range maxSeriesOfClass + 3 {
		require.Equal(t, i < maxSeriesOfClass, r.admit(denial(fmt.Sprint(i), 0)))
	}
	_, dropped := r.endInterval()
	require.Equal(t, []line{{Event: eventDropped, Action: "denial", Count: 3, Outcome: "too many different events"}}, dropped)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// accounted is the number of events that have a line, or that a line counts.
func accounted(lines []line) (events, dropped int) {
	for _, l := range lines {
		switch l.Event {
		case eventDropped:
			dropped += l.Count
		case eventStart, eventStop:
		default:
			events += max(l.Count, 1)
		}
	}
	return events, dropped
}

func TestBlockedOutputKeepsChangesAndCountsTheRest(t *testing.T) {
	var out bytes.Buffer
	unblocked := make(chan struct{})
	l := newLog(writerFunc(func(p []byte) (int, error) {
		<-unblocked
		return out.Write(p)
	}), "n1", quiet)
	require.NoError(t, l.Start(""))
	large := change(strings.Repeat("x", maxDetailsBytes))
	recorded := 0
	for ; l.hasCapacity(); recorded++ {
		l.Record(large)
	}
	l.Record(denial("User:bob", 0))
	l.Record(change("after the denial"))
	close(unblocked)
	l.out.Flush(time.Minute)
	require.NoError(t, l.Close())
	l.out.Flush(time.Minute)
	events, dropped := accounted(parse(t, out.Bytes()))
	require.Equal(t, []int{recorded + 1, 1, 1}, []int{events, dropped, int(l.Dropped())})
}

func TestFullDiskIsCountedOnceItHasRoom(t *testing.T) {
	var out, complaints bytes.Buffer
	var full atomic.Bool
	l := newLog(writerFunc(func(p []byte) (int, error) {
		if full.Load() {
			return 0, syscall.ENOSPC
		}
		return out.Write(p)
	}), "n1", slog.New(slog.NewTextHandler(&complaints, nil)))
	full.Store(true)
	for range 3 {
		l.Record(change("lost"))
	}
	l.out.Flush(time.Minute)
	full.Store(false)
	l.endInterval()
	l.out.Flush(time.Minute)
	events, dropped := accounted(parse(t, out.Bytes()))
	require.Equal(t, []int{0, 3, 3}, []int{events, dropped, int(l.Dropped())})
	require.Equal(t, 1, strings.Count(complaints.String(), "no space left"))
}

func TestGapAtTheEndIsReported(t *testing.T) {
	t.Parallel()
	for name, output := range map[string]writerFunc{
		"full": func([]byte) (int, error) { return 0, syscall.ENOSPC },
		"blocked": func(p []byte) (int, error) {
			<-t.Context().Done()
			return len(p), nil
		},
	} {
		var complaints bytes.Buffer
		l := newLog(output, "n1", slog.New(slog.NewTextHandler(&complaints, nil)))
		require.NoError(t, l.Start(""))
		l.Record(change("lost"))
		require.NoError(t, l.Close())
		require.Contains(t, complaints.String(), "lines_at_most=3", name)
	}
}

func TestNoLineIsGluedToATornOne(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.log")
	const written = "{}\n{\"ti"
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	require.NoError(t, err)
	defer out.Close()
	_, err = out.WriteString(written)
	require.NoError(t, err)
	require.Equal(t, 4, removeTornLine(out, []byte(written)))

	_, err = out.WriteString("crash")
	require.NoError(t, err)
	l := New(path, "n1", quiet)
	require.NoError(t, l.Start(""))
	require.NoError(t, l.Close())
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Regexp(t, `^\{\}\ncrash\n\{"time"`, string(text))
}

func TestFileIsRotatedAndFollowsOthersRotation(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	f := &file{path: filepath.Join(dir, "audit.log"), maxBytes: 10}
	write := func(text string) {
		_, err := io.WriteString(f, text)
		require.NoError(t, err)
	}
	write("first\n")
	require.NoError(t, os.Rename(f.path, f.path+".1"))
	for i := range maxRotatedFiles + 2 {
		write(fmt.Sprintf("long line %d\n", i))
		time.Sleep(2 * time.Millisecond) // so that the next rotated file gets a different name
	}
	write("last\n")
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var contents []string
	for _, entry := range entries {
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		require.NoError(t, err)
		contents = append(contents, string(text))
	}
	require.Len(t, contents, 2+maxRotatedFiles)
	require.Equal(t, []string{"last\n", "first\n", "long line 2\n"}, contents[:3])
}

func TestUnusablePaths(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, CheckPath(filepath.Join(dir, "new", "audit.log")))
	for _, path := range []string{dir, dir + "/new/", os.DevNull} {
		require.ErrorContains(t, CheckPath(path), "is not a regular file")
	}
	for _, path := range []string{"-", "STDOUT", "stderr"} {
		require.ErrorContains(t, CheckPath(path), "write stdout")
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	l := New(filepath.Join(dir, "file", "audit.log"), "n1", quiet)
	require.ErrorIs(t, l.Start(""), syscall.ENOTDIR)
	require.NoError(t, l.Close())
}
