package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestNobodyIsLockedOutInSilence(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	at, owner := " --endpoints "+startDev(t, dir).URL(), " --data-dir "+dir
	password := " --password-file " + secretFile(t, "sesame")
	ada, ci := at+" --user ada"+password, at+" --user ci"+password
	runSteps(t, []step{
		{exitOK, "", "access on --yes" + owner, "^warning: no administrator could log in"},
		{exitOK, "sesame\n", "user add ada --admin" + owner, ""},
		{exitOK, "sesame\n", "user add ci" + ada, ""},
		{exitOK, "", "acl add ci --allow all --cluster" + ada, ""},
	})
	newToken := func(user string) (id, flags string) {
		token := mustRun(t, strings.Fields("token create "+user+owner)...)
		return strings.Split(token, "_")[1], at + " --token-file " + secretFile(t, token)
	}
	_, adaToken := newToken("ada")
	_, ciToken := newToken("ci")
	const prune, nothing = "apply -f - --yes --prune users,acls", "{users: [], acls: []}"
	const kept = "user ci: this command is logged in.*\n.*acl User:ci allow all .* this command is logged in.*\nno changes"
	runSteps(t, []step{
		{exitOK, nothing, prune + ci, kept},
		{exitOK, nothing, prune + ciToken, kept},
		{exitFailed, "n\n", "acl delete ci" + ciToken, "warning: you are logged in as User:ci, which may lose alter"},
		{exitOK, "acls: [{user: ci, deny: [all], cluster: true}]", "apply -f - --dry-run" + ci, "^warning: .* may lose alter"},
		{exitOK, "acls: [{user: ci, allow: [alter], cluster: true}]", "apply -f - --yes --prune acls" + ci, "applied 2 changes"},
		{exitFailed, "", "user delete ada --yes" + ada, "no administrator could log in.*nothing was changed"},
		{exitFailed, "", "user role ada user" + adaToken, "no administrator could log in.*nothing was changed"},
		{exitOK, "", "user role ada user" + ci, "^warning: ada is the last administrator"},
		{exitOK, "", "user role ada admin" + ci, "^ada has"},
		{exitOK, "", "user add bot --admin --no-password" + ada, ""},
	})
	id, bot := newToken("bot")
	runSteps(t, []step{
		{exitOK, "", "user delete ada --yes" + ada, "^ada was deleted\n$"},
		{exitOK, "", "token revoke bot " + id + bot, "^warning: no administrator could log in"},
	})
}
