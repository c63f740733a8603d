package asyncwriter_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/asyncwriter"
)

func note(to io.Writer, lost int) error {
	_, err := fmt.Fprintf(to, "%d lines are missing\n", lost)
	return err
}

// Whoever speaks goes on while the reader stands still; the reader then hears what was kept, how much is missing, and the rest.
func TestReaderStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, end := io.Pipe()
		w := asyncwriter.New(end, note, nil)
		began, written := time.Now(), 0
		for ; w.Dropped() < 3; written++ {
			_, err := fmt.Fprintf(w, "%d %s\n", written, strings.Repeat("x", 1000))
			require.NoError(t, err)
		}
		require.Less(t, time.Since(began), 20*time.Millisecond, "one line has waited, and no other")

		in := bufio.NewScanner(reader)
		for i := range written - 3 {
			require.True(t, in.Scan())
			require.True(t, strings.HasPrefix(in.Text(), fmt.Sprint(i, " ")), in.Text())
		}
		require.True(t, in.Scan())
		require.Equal(t, "3 lines are missing", in.Text())
		go fmt.Fprintln(w, "back")
		require.True(t, in.Scan())
		require.Equal(t, "back", in.Text())
		synctest.Wait()
		w.Flush(time.Hour)
	})
}

// fragile takes so many bytes, and then nothing until it gets more bufferSize.
type fragile struct {
	strings.Builder
	bufferSize int
}

func (f *fragile) Write(p []byte) (int, error) {
	n, _ := f.Builder.Write(p[:min(len(p), f.bufferSize)])
	f.bufferSize -= n
	if n < len(p) {
		return n, errors.New("no bufferSize")
	}
	return n, nil
}

// Lines that could not be written are counted, and told of once the reader is back.
func TestReaderWasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, ended := &fragile{bufferSize: 8}, 0
		w := asyncwriter.New(to, note, func(error) { ended++ })
		for _, line := range []string{"first\n", "second\n", "third\n"} {
			_, err := io.WriteString(w, line)
			require.NoError(t, err)
		}
		require.EqualValues(t, 2, w.Dropped())
		require.NotZero(t, ended)
		to.bufferSize = 1000
		_, err := io.WriteString(w, "fourth\n")
		require.NoError(t, err)
		require.Equal(t, "first\nse\n2 lines are missing\nfourth\n", to.String())
	})
}

// A line is out when Write returns, for the sake of a program that crashes then, and Flush does not wait for ever.
func TestLastWords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, end := io.Pipe()
		w := asyncwriter.New(end, nil, nil)
		began := time.Now()
		fmt.Fprintln(w, "nobody reads")
		w.Flush(time.Second)
		require.Less(t, time.Since(began), 2*time.Second)
		go w.Flush(time.Hour)
		text, err := bufio.NewReader(reader).ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "nobody reads\n", text)
	})
}
