package cluster

import (
	"slices"
	"time"
)

// SharedAddressSince returns since when the same two brokers in service have advertised one address for a listener, as far as
// this broker has seen. Brokers that come and go beside them do not change it.
func (r *Registry) SharedAddressSince(listener string) (since time.Time, shared bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	joined := r.Membership().joined
	byAddress := map[Endpoint][]time.Time{}
	for id, other := range r.others {
		if at := other.Listeners[listener]; at != (Endpoint{}) {
			byAddress[at] = append(byAddress[at], joined[id])
		}
	}
	for _, times := range byAddress {
		slices.SortFunc(times, time.Time.Compare)
		if len(times) > 1 && (!shared || times[1].Before(since)) {
			since = times[1]
			shared = true
		}
	}
	return since, shared
}

// SharingAnAddress returns the other brokers in service that advertise one of this broker's addresses.
func (r *Registry) SharingAnAddress() []Broker {
	r.mu.Lock()
	defer r.mu.Unlock()
	var sharing []Broker
	for _, other := range r.others {
		for listener, own := range r.self.Listeners {
			if !r.isSelf(&other) && other.Listeners[listener] == own {
				sharing = append(sharing, other)
				break
			}
		}
	}
	return sharing
}

// joinTimes returns when each of the brokers came into service. Those that are new to it have come now.
func (m Membership) joinTimes(ids []int32) map[int32]time.Time {
	times := make(map[int32]time.Time, len(ids))
	for _, id := range ids {
		since, known := m.joined[id]
		if !known {
			since = time.Now()
		}
		times[id] = since
	}
	return times
}

// noteSharedAddresses remembers an address while a broker has it, and for a while after the last one has left.
func (m *Membership) noteSharedAddresses(inService map[int32]Broker) {
	brokersAt := map[Endpoint]int{}
	for _, b := range inService {
		for _, address := range b.Listeners {
			brokersAt[address]++
		}
	}
	shared := map[Endpoint]bool{}
	for address := range m.shared {
		if brokersAt[address] > 0 || m.LeftWithin(address, departuresKeptFor) {
			shared[address] = true
		}
	}
	for address, brokers := range brokersAt {
		if brokers > 1 {
			shared[address] = true
		}
	}
	m.shared = shared
}
