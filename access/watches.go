package access

import (
	"sync"
	"time"
)

// watchEvery is how soon a connection ends whose client asks for nothing. A request is always judged at once.
const watchEvery = 250 * time.Millisecond

// Each watchesPerStep lengthen the interval by watchEvery, up to maxSteps: idle connections must cost next to nothing.
const watchesPerStep, maxSteps = 500, 8

// watches share one timer, which runs while there are any.
type watches struct {
	mu    sync.Mutex
	all   map[*watch]bool
	timer *time.Timer
}

type watch struct {
	allowed func() bool
	end     func()
}

// Watch calls end soon after allowed has become false, unless stop was called before. It is for
// connections and streams, which outlast the decision that let them in.
func (g *Guard) Watch(allowed func() bool, end func()) (stop func()) {
	ws, w := &g.watches, &watch{allowed, end}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.timer == nil {
		ws.all, ws.timer = map[*watch]bool{}, time.AfterFunc(watchEvery, ws.look)
	} else if len(ws.all) == 0 {
		ws.timer.Reset(watchEvery)
	}
	ws.all[w] = true
	return func() {
		ws.mu.Lock()
		defer ws.mu.Unlock()
		if delete(ws.all, w); len(ws.all) == 0 {
			ws.timer.Stop()
		}
	}
}

func (ws *watches) look() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.all {
		if !w.allowed() {
			delete(ws.all, w)
			go w.end()
		}
	}
	if len(ws.all) > 0 {
		ws.timer.Reset(watchEvery * time.Duration(min(1+len(ws.all)/watchesPerStep, maxSteps)))
	}
}
