package hostnet

// Setting selects the network of a configuration; its zero value selects System. A public configuration embeds it under an
// unexported alias. That adds no name to its API, and lets only this module choose another network.
type Setting struct{ network Network }

func (s *Setting) set(network Network) { s.network = network }

func (s *Setting) get() Network {
	if s.network == nil {
		return System
	}
	return s.network
}

// Config is a pointer to a struct that embeds Setting.
type Config interface {
	set(Network)
	get() Network
}

// Set selects the network of a configuration.
func Set(config Config, network Network) { config.set(network) }

// Of returns the network of a configuration.
func Of(config Config) Network { return config.get() }
