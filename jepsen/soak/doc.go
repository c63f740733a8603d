// Package soak has the soak test, which needs the build tag long. It runs a cluster with all features for several hours of simulated
// time, under a constant load in which topics, groups, producers, transactional ids and brokers come and go. Everything expires within an
// hour, so every size and every rate must level off.
package soak
