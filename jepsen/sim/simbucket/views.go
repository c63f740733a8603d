package simbucket

import (
	"github.com/cpnode/cpnode/objectstore"
)

// Name is that of the bucket.
func (b *Bucket) Name() string { return b.name }

// Objects is the bucket for a checker, without latency or faults.
func (b *Bucket) Objects() objectstore.Store { return b.objects }

// OnChange has a function called after each PUT and each deletion, before any other change takes effect. It must not wait for time.
func (b *Bucket) OnChange(changed func(key string)) {
	b.changing.Lock()
	defer b.changing.Unlock()
	b.changed = changed
}

// change carries out a request that changes an object.
func (b *Bucket) change(key string, carryOut func() error) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	err := carryOut()
	if err == nil && b.changed != nil {
		b.changed(key)
	}
	return err
}
