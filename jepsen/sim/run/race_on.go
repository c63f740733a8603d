//go:build race

package main

// raceFlag is the build flag that a command needs to repeat a run of this build.
const raceFlag = " -race"
