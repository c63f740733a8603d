package broker

// InService reports whether the broker has a session with the control plane, and so accepts records.
func (b *Broker) InService() bool { return b.brokers.InService() }
