// Package longlock has a mutex that may be held during a call to the control plane or to the object store.
//
// Simulated time stands still while a goroutine waits for a sync.Mutex, so such a call would never end in the simulator. It does pass
// while goroutines wait for a channel.
package longlock

import "sync"

// Mutex is unlocked as its zero value.
type Mutex struct {
	once sync.Once
	held chan struct{} // has an element while the mutex is locked
}

// Lock waits until the mutex is free, and takes it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees a locked mutex.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("longlock: unlock of an unlocked mutex")
	}
}
