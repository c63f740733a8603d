package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// oauthSettings is empty for a process without OAuth, which [omissions] finds.
func (r *healthReport) oauthSettings() []string { return r.OAuthSettings }

func (r *healthReport) tableSettings() []string { return []string{"table.store.url=" + r.TableStore} }

// glueSettings treats a node that reports no Glue settings as a node with an empty database.
func (r *healthReport) glueSettings() []string {
	if len(r.GlueSettings) == 0 {
		return []string{"table.glue.database="}
	}
	return r.GlueSettings
}

// glueDisagreements compares only nodes, because stateless brokers never publish.
func glueDisagreements(reports []healthReport) []BrokerProblem {
	nodes := slices.DeleteFunc(slices.Clone(reports), func(r healthReport) bool { return !r.IsNode })
	return disagreements(nodes, causeGlueSettings, (*healthReport).glueSettings)
}

// omissions returns a problem for each process that lacks OAuth or the audit log, if another has it.
func omissions(reports []healthReport) (all []BrokerProblem) {
	anyHasOAuth := slices.ContainsFunc(reports, func(r healthReport) bool { return len(r.OAuthSettings) > 0 })
	anyHasAuditLog := slices.ContainsFunc(reports, func(r healthReport) bool { return r.HasAuditLog })
	for _, r := range reports {
		if anyHasOAuth && len(r.OAuthSettings) == 0 {
			all = append(all, r.problem(causeOAuthSettings, "it has no OAuth settings and rejects every token, but others accept tokens"))
		}
		if anyHasAuditLog && !r.HasAuditLog {
			all = append(all, r.problem(causeNoAuditLog, "its audit.log.file is not set, but others write an audit log"))
		}
	}
	return all
}

// disagreements returns a problem for each process whose settings, as KEY=VALUE, are not the most common ones.
func disagreements(reports []healthReport, cause string, settingsOf func(*healthReport) []string) (all []BrokerProblem) {
	usual := usualSettings(reports, settingsOf)
	for _, r := range reports {
		var differences []string
		for _, setting := range settingsOf(&r) {
			key, value, _ := strings.Cut(setting, "=")
			if value != usual[key] {
				differences = append(differences, fmt.Sprintf("its %s is %q, but others have %q", key, value, usual[key]))
			}
		}
		if len(differences) > 0 {
			all = append(all, r.problem(cause, strings.Join(differences, "; ")))
		}
	}
	return all
}

// usualSettings returns the most common value of each key. A tie goes to the first in order, so that the result does not flap.
func usualSettings(reports []healthReport, settingsOf func(*healthReport) []string) map[string]string {
	counts := map[string]int{}
	for _, r := range reports {
		for _, setting := range settingsOf(&r) {
			counts[setting]++
		}
	}
	usual := map[string]string{}
	most := map[string]int{}
	for _, setting := range slices.Sorted(maps.Keys(counts)) {
		key, value, _ := strings.Cut(setting, "=")
		if counts[setting] > most[key] {
			most[key] = counts[setting]
			usual[key] = value
		}
	}
	return usual
}
