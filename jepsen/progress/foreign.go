package progress

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// startForeign starts a client in another process, which runs until the testbed closes. Its arguments are
//
//	BOOTSTRAP PARTITIONS INTERVAL_MS TOPIC...
//
// For each topic it has a producer, which writes the next number to each partition in every interval, and a consumer in
// the group of the topic's name. It prints "acked TOPIC NUMBER" and "read TOPIC NUMBER", and errors on its standard error.
func (r *running) startForeign(library string, command *exec.Cmd) {
	log := must.Get(os.Create(r.Path(library + ".log")))
	r.Defer(log.Close)
	command.Stderr = log
	command.SysProcAttr = localcluster.DiesWithUs()
	lines := bufio.NewScanner(must.Get(command.StdoutPipe()))
	must.Do(command.Start())
	var killed atomic.Bool
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for lines.Scan() {
			r.noteLine(library, lines.Text())
		}
		err := command.Wait()
		if !killed.Load() { // its streams then pause, which fails the run
			r.Say("%s has ended (%v); see %s", library, err, log.Name())
		}
	}()
	r.Defer(func() error {
		killed.Store(true)
		_ = command.Process.Kill() // it may have ended
		<-ended
		return nil
	})
}

func (r *running) noteLine(library, line string) {
	var event, topic string
	var number int
	_, err := fmt.Sscan(line, &event, &topic, &number)
	if err == nil {
		err = r.ledger.note(event, topic, number)
	}
	if err != nil {
		r.Say("%s reports %q: %v", library, line, err)
	}
}
