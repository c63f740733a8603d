package access

import (
	"maps"
	"net/netip"
	"sync"
	"time"
)

// Stranger is a client that came without a user, and one right that it will need with one.
type Stranger struct {
	Address    string `json:"address"`
	Port       string `json:"port" doc:"http or kafka."`
	Right      string `json:"right"`
	Requests   int64  `json:"requests"`
	LastSeenAt int64  `json:"last_seen_at"`
}

const (
	// MaxStrangers is how many a guard keeps.
	MaxStrangers = 500
	// strangerStays is how long a stranger keeps its place when they are scarce.
	strangerStays = time.Minute
)

type strangers struct {
	mu       sync.Mutex
	seen     map[visit]*Stranger
	swept    time.Time
	overflow time.Time // when one last found no place
}

type visit struct {
	host  netip.Addr
	port  string
	right Right
}

func (s *strangers) saw(id *Identity, right Right) {
	right.Name = cut(right.Name, 256)
	key, now := visit{id.Host, id.Port, right}, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	stranger := s.seen[key]
	if stranger == nil {
		if !s.makeRoom(now) {
			s.overflow = now
			return
		}
		stranger = &Stranger{Address: id.address(), Port: id.Port, Right: cut(right.String(), 200)}
		s.seen[key] = stranger
	}
	stranger.Requests++
	stranger.LastSeenAt = now.UnixMilli()
}

func (s *strangers) makeRoom(now time.Time) bool {
	if len(s.seen) >= MaxStrangers && now.Sub(s.swept) > time.Second {
		s.swept = now
		maps.DeleteFunc(s.seen, func(_ visit, old *Stranger) bool { return now.Sub(time.UnixMilli(old.LastSeenAt)) > strangerStays })
	}
	return len(s.seen) < MaxStrangers
}

// Strangers are those whom this node has let in since its start, in no order. more says that some of the last minute
// are missing.
func (g *Guard) Strangers() (all []Stranger, more bool) {
	s := &g.strangers
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stranger := range s.seen {
		all = append(all, *stranger)
	}
	return all, time.Since(s.overflow) < strangerStays
}
