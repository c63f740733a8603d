package main

import "bytes"

// raceOptions make a child that was built with -race exit at the first data race, since later reports mostly repeat the first one.
// They also skip the second that the detector sleeps at every exit.
const raceOptions = "GORACE=halt_on_error=1 atexit_sleep_ms=0"

// reportsRace reports whether a child's output has a report of the race detector.
func reportsRace(output []byte) bool { return bytes.Contains(output, []byte("WARNING: DATA RACE")) }
