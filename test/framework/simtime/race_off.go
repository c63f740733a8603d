//go:build !race

package simtime

const detectsRaces = false
