package migrate

// ProbeOnce lets a test probe with a client that is already connected. The tests need a broker, which imports this package.
var ProbeOnce = (*Probe).probe
