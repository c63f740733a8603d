package schemaid

// Setting holds a Registry, or nil. A public struct embeds it under an unexported alias, which adds no name to its API.
type Setting struct{ registry Registry }

func (s *Setting) setRegistry(r Registry) { s.registry = r }
func (s *Setting) getRegistry() Registry  { return s.registry }

// Holder is a pointer to a struct that embeds Setting.
type Holder interface {
	setRegistry(Registry)
	getRegistry() Registry
}

// Set gives a holder its registry.
func Set(h Holder, r Registry) { h.setRegistry(r) }

// Of returns the registry of a holder, or nil.
func Of(h Holder) Registry { return h.getRegistry() }
