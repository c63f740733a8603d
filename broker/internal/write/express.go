package write

import (
	"slices"
	"time"
)

// While the store takes less than the producers send, the uploads wait in a queue of several seconds. A producer that sends
// little has not caused that, and may give up sooner than its turn comes. So its batches get objects of their own, which are
// uploaded first. They count as inline in their routes: later objects wait for them, and they wait for none of those.

const (
	// expressLinger is how long an express object stays open. These objects are small, and each costs a PUT.
	expressLinger = 500 * time.Millisecond
	// maxExpressInFlight lets express objects follow one another on a store that needs 8 s for each.
	maxExpressInFlight = 16
	// lightPerObject light senders fill one object together. On a narrow store, larger ones would fill the express objects too.
	lightPerObject = 4
)

// expressLane is the state of the express objects. It needs the writer's mu.
type expressLane struct {
	open     *object // nil if no batch is buffered
	lastDone <-chan struct{}
	inFlight int
}

// isLight reports whether a batch's sender had little pending, for what the store takes now. A batch with acks=0 never is: its
// producer does not give up, and a broker that leaves could not rescue it from an express object. It needs mu.
func (w *Writer) isLight(b *Batch) bool {
	return !b.Unacknowledged && b.senderBytes <= min(lightBytes, w.uploader.window.objectBytes()/lightPerObject)
}

// mayOvertake reports whether a batch should pass the objects that wait for the store. It needs mu.
func (w *Writer) mayOvertake(b *Batch, p *route) bool {
	onlyExpress := p.inline == p.express // it must not pass an inline buffer of its route
	return onlyExpress && b.senderBytes <= lightBytes && w.hasExpressLane() && w.isLight(b)
}

// hasExpressLane needs mu.
func (w *Writer) hasExpressLane() bool {
	return w.express.inFlight < maxExpressInFlight && w.uploader.window.hasBacklog()
}

// rescueLight takes the light routes out of an object that was filled before the store slowed down, and out of the later
// ones. A route moves as a whole, which keeps its order. It needs mu.
func (w *Writer) rescueLight(o *object) {
	mustStay := func(b *Batch) bool { return b.object.settled || !w.isLight(b) }
	for _, b := range slices.Clone(o.batches) {
		if p := b.route; !b.evicted && p.inline == p.express && !slices.ContainsFunc(p.inObjects, mustStay) {
			w.dispatchAgain(p, func(*Batch) {})
		}
	}
}

// dispatchAgain evicts a route's batches from their objects, and dispatches changed copies of them and its held ones.
func (w *Writer) dispatchAgain(p *route, change func(*Batch)) {
	var again []*Batch
	for _, b := range p.inObjects {
		again = append(again, new(*b))
		b.markEvicted()
		b.sender.objectBytes.Add(-int64(len(b.Records)))
	}
	p.inObjects = nil
	p.held = append(again, p.held...)
	for _, b := range p.held {
		change(b)
	}
	w.dispatchHeld(p, time.Now())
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
