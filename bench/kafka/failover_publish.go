package kafka

import (
	"fmt"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// publish records the scenario's column of BENCHMARKS.md, where the producers of a library share a row, and so do its consumers.
func (results failoverResults) publish(r *run, s failoverScenario) {
	table := page.Failover
	if s.fault == faultFreeze {
		table = page.FrozenNode
	}
	publishPauses := func(row string, clients []clientResult) {
		if len(clients) > 0 { // Apache Kafka has no table
			text := fmt.Sprintf("%.1f; %.1f s", pauseQuantile(clients, 50).Seconds(), pauseQuantile(clients, 100).Seconds())
			r.publish(table, row, s.heading, text)
		}
	}

	clients := results.matching(func(k clientKind) bool { return k.role != tableRole })
	publishPauses("**all clients**", clients)
	for _, library := range failoverLibraries() {
		own := func(writes bool) []clientResult {
			return results.matching(func(k clientKind) bool { return k.library == library.name && k.role.writes() == writes })
		}
		publishPauses(libraryTitle(library.name)+", producers", own(true))
		publishPauses(libraryTitle(library.name)+", consumers", own(false))
	}
	if s.fault == faultKill {
		publishPauses("commits of a table", results.matching(func(k clientKind) bool { return k.role == tableRole }))
	}

	var lost, failed, repeated, rebalances, stuck int
	for _, c := range clients {
		lost += c.lost
		rebalances += c.rebalances
		if c.role == producerRole {
			failed += c.failed
			repeated += c.duplicated + c.reordered
		}
		if c.stuck {
			stuck++
		}
	}
	notRecovered := fmt.Sprintf("%d of %d", stuck, len(clients))
	if s.onKafka() {
		notRecovered += fmt.Sprintf(", after %.0f s", kafkaRecoveryLimit.Seconds())
	}
	r.publish(table, "clients that had not recovered", s.heading, notRecovered)
	r.publish(table, "lost records", s.heading, number(lost))
	r.publish(table, "failed records of producers", s.heading, number(failed))
	r.publish(table, "duplicated or reordered records of producers", s.heading, number(repeated))
	r.publish(table, "rebalances", s.heading, number(rebalances))
	r.publish(table, "trials", s.heading, number(len(results)))
}

// libraryTitle returns the name of a client library as BENCHMARKS.md spells it.
func libraryTitle(name string) string {
	switch name {
	case javaClient.name:
		return "Java"
	case idempotentLibrdkafka.name:
		return "idempotent librdkafka"
	}
	return name
}
