// Package storeretry marks the context of a task that one failed request among thousands must not end, such as a restore.
// The object stores repeat its requests many more times than those of brokers and workers, which retry by themselves.
package storeretry

import "context"

type patientKey struct{}

// Patient returns a context whose requests are repeated many times.
func Patient(ctx context.Context) context.Context { return context.WithValue(ctx, patientKey{}, true) }

// IsPatient reports whether ctx descends from one of Patient.
func IsPatient(ctx context.Context) bool { return ctx.Value(patientKey{}) != nil }
