package clientconfig

import (
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/internal/base/properties"
)

// WithBrokers is FromProperties for a file that must name the brokers itself.
func WithBrokers(file properties.File) (Config, error) {
	config, err := FromProperties(file)
	if err != nil {
		return config, err
	}
	if len(config.Brokers) == 0 {
		return config, errors.New("bootstrap.servers: is required")
	}
	for i, entry := range config.Brokers {
		addr, ok := BrokerAddr(entry)
		if !ok {
			return config, fmt.Errorf("bootstrap.servers: entry %d is not a host:port", i+1)
		}
		config.Brokers[i] = addr
	}
	return config, nil
}
