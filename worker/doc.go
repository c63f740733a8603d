// Package worker holds what all background workers share. It runs a worker's cycles one at a time, waits between them, backs
// off after failures, and keeps metrics under the worker's name. A worker reads the time, sleeps and draws random numbers
// only through its Deps, so its tests need not wait.
package worker
