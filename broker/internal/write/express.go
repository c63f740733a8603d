package write

import "time"

// While the store takes less than the producers send, the uploads wait in a queue of several seconds. A producer that sends
// little has not caused that, and may give up sooner than its turn comes. So its batches get objects of their own, which are
// uploaded first. They count as inline in their routes: later objects wait for them, and they wait for none of those.

const (
	// expressLinger is how long an express object stays open. These objects are small, and each costs a PUT.
	expressLinger = 500 * time.Millisecond
	// maxExpressInFlight lets express objects follow one another on a store that needs 8 s for each.
	maxExpressInFlight = 16
)

// expressLane is the state of the express objects. It needs the writer's mu.
type expressLane struct {
	open     *object // nil if no batch is buffered
	lastDone <-chan struct{}
	inFlight int
}

// isLight reports whether a sender has little pending, even with a request of so many bytes.
func (s *Sender) isLight(requestBytes int) bool { return s.pendingBytes+requestBytes <= lightBytes }

// mayOvertake reports whether a batch should pass the objects that wait for the store. It needs mu.
func (w *Writer) mayOvertake(b *Batch, p *route) bool {
	onlyExpress := p.inline == p.express // it must not pass an inline buffer of its route
	return b.light && onlyExpress && w.express.inFlight < maxExpressInFlight && w.uploader.window.hasBacklog()
}

// addExpress needs mu, as closeExpress does.
func (w *Writer) addExpress(b *Batch, p *route) {
	lane := &w.express
	if lane.open != nil && !w.hasRoom(lane.open, b, w.uploader.window.objectBytes()) {
		w.closeExpress()
	}
	if lane.open == nil {
		o := &object{key: w.nextKey(), inline: true, express: true, done: make(chan struct{})}
		lane.open = o
		time.AfterFunc(expressLinger, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if lane.open == o {
				w.closeExpress()
			}
		})
	}
	lane.open.add(b)
	p.inline++
	p.express++
	p.queue = nil
}

// closeExpress uploads and commits the open express object in the background.
func (w *Writer) closeExpress() {
	lane := &w.express
	o := lane.open
	lane.open = nil
	o.previousDone = lane.lastDone
	lane.lastDone = o.done
	lane.inFlight++
	w.watchForEviction(o)
	write := w.prepareWrite(o)
	go func() {
		write()
		w.mu.Lock()
		defer w.mu.Unlock()
		lane.inFlight--
		w.complete(o)
	}()
}
