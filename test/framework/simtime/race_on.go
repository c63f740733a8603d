//go:build race

package simtime

const detectsRaces = true
