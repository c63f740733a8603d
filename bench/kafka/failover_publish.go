package kafka

import (
	"fmt"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// publish records the scenario's column of BENCHMARKS.md, where the clients of a library share a row.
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
		publishPauses(libraryTitle(library.name), results.matching(func(k clientKind) bool { return k.library == library.name }))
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
	r.publish(table, "clients that had not recovered", s.heading, fmt.Sprintf("%d of %d", stuck, len(clients)))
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
