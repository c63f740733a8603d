package acladmin

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/ops"
)

// Pattern is an ACL's resource name as people write it.
func Pattern(a ops.ACL) string {
	if a.PatternType == ops.PatternPrefixed {
		return a.ResourceName + "*"
	}
	return a.ResourceName
}

// patternDoubt says why an ACL's resource name does not mean what it seems to; it is empty if it does.
func patternDoubt(a ops.ACL) (doubt string, matchesNothing bool) {
	const forms = "a resource is NAME, PREFIX* or *"
	name := a.ResourceName
	if a.PatternType == ops.PatternPrefixed {
		name = strings.ReplaceAll(name, ".", "_") // . and .. are legal beginnings
	}
	switch {
	case a.ResourceType == ops.ResourceCluster || (a.ResourceName == ops.Wildcard && a.PatternType == ops.PatternLiteral):
		return "", false
	case a.ResourceType == ops.ResourceTopic && a.PatternType == ops.PatternLiteral && ops.IsTableResourceName(name):
		return "", false
	case a.ResourceType == ops.ResourceTopic && ops.CheckTopicName(name) != nil:
		return fmt.Sprintf("%q matches no topic, since none can have that name; %s", Pattern(a), forms), true
	case strings.Contains(name, "*"):
		return fmt.Sprintf("%q matches only names that contain a literal *; %s", Pattern(a), forms), false
	case strings.Contains(name, ","):
		return fmt.Sprintf("%q is one name with a comma, not a list; specify each name separately", Pattern(a)), false
	}
	return "", false
}

// groupDoubt is patternDoubt for a principal that is, or seems to be, a group.
func groupDoubt(a ops.ACL) (doubt string, matchesNothing bool) {
	kind, name, _ := strings.Cut(strings.TrimPrefix(a.Principal, "User:"), ":")
	switch {
	case !a.NamesGroup() && kind != "Group" && name != "" && strings.EqualFold(strings.TrimSpace(kind), "Group"):
		return fmt.Sprintf("this names a user; a group is written %s%s", ops.GroupPrefix, name), false
	case !a.NamesGroup() || name == ops.Wildcard: // the request's own check rejects the wildcard
		return "", false
	case strings.Contains(name, "*"):
		return "groups have no patterns; give each group by its full name", true
	case strings.Contains(name, ",") && !strings.Contains(name, "="): // a name from LDAP has both
		isList := strings.Contains(name, ops.GroupPrefix)
		return fmt.Sprintf("%q is one name with a comma, not a list; specify each group separately", name), isList
	case name != strings.TrimSpace(name):
		return fmt.Sprintf("the spaces around %q are part of the name; write %s%s", name, ops.GroupPrefix, strings.TrimSpace(name)), true
	}
	return "", false
}

// CheckPatterns warns of ACLs whose resource or group is in doubt. It rejects a new denial that can match nothing, since that
// leaves open what its author believes to be closed.
func CheckPatterns(acls []ops.ACL, isNew func(ops.ACL) bool) (warnings []string, _ error) {
	warned := map[string]bool{}
	for _, acl := range acls {
		for _, doubtOf := range []func(ops.ACL) (string, bool){patternDoubt, groupDoubt} {
			doubt, matchesNothing := doubtOf(acl)
			if doubt == "" {
				continue
			}
			if matchesNothing && acl.Permission == ops.Deny && isNew(acl) {
				return warnings, fmt.Errorf("the denial for %s would have no effect: %s", acl.Principal, doubt)
			}
			if text := fmt.Sprintf("ACL of %s: %s", acl.Principal, doubt); !warned[text] {
				warned[text] = true
				warnings = append(warnings, text)
			}
		}
	}
	return warnings, nil
}

// One part of a certificate's subject, as access.Subject writes it.
const subjectPart = `(CN|C|L|ST|STREET|O|OU|DC|UID|[0-9.]+)=(\\.|[^ ,+=\\])( *(\\.|[^ ,+=\\]))*`

var (
	likeSubject  = regexp.MustCompile(`(?i)(^|[/,= ])(CN|O|OU|DC|UID) *=`)
	exactSubject = regexp.MustCompile(`^` + subjectPart + `([,+]` + subjectPart + `)*$`)
)

// usersOf returns the principals of ACLs, except groups. Only the OAuth provider knows which groups exist.
func usersOf(acls []ops.ACL) (principals []string) {
	for _, acl := range acls {
		if !acl.NamesGroup() {
			principals = append(principals, acl.Principal)
		}
	}
	return principals
}

// UnknownUserWarnings takes the names in new ACLs or quotas, and the names of users that are about to be created. An unknown
// name is no error: certificates and OAuth tokens name users that the cluster does not keep. The error is from listing the users.
func UnknownUserWarnings(ctx context.Context, plane Plane, principals, known []string) (warnings []string, _ error) {
	var names []string
	for _, principal := range principals {
		names = append(names, strings.TrimPrefix(principal, "User:"))
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	for _, name := range names {
		if likeSubject.MatchString(name) && !exactSubject.MatchString(name) { // in the form of another tool, such as openssl
			warnings = append(warnings, fmt.Sprintf("%q is not how a certificate's subject is written here, so it matches none: "+
				"use the form of RFC 2253, without spaces around , and =, such as CN=shop,O=Acme", name))
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		isSubject := strings.Contains(name, "=")
		return name == "" || name == ops.Wildcard || name == "ANONYMOUS" || isSubject || slices.Contains(known, name)
	})
	if len(names) == 0 {
		return warnings, nil
	}
	all, err := plane.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return warnings, err
	}
	known = slices.Clone(known)
	for _, user := range all.Users {
		known = append(known, user.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			warnings = append(warnings, fmt.Sprintf("there is no user %s%s: until one is added, this applies only to a certificate or "+
				"OAuth token with exactly that name", name, spelling.Suggest(name, known)))
		}
	}
	return warnings, nil
}

// deniedAdministratorWarnings takes new ACLs, and the roles that users are about to get.
func deniedAdministratorWarnings(ctx context.Context, plane Plane, acls []ops.ACL, newRoles map[string]string) (warnings []string) {
	var denied []string
	for _, acl := range acls {
		if name := strings.TrimPrefix(acl.Principal, "User:"); acl.Permission == ops.Deny && !slices.Contains(denied, name) {
			denied = append(denied, name)
		}
	}
	if len(denied) == 0 {
		return nil
	}
	all, err := plane.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil { // UnknownUserWarnings returns this error
		return nil
	}
	roles := map[string]string{}
	for _, user := range all.Users {
		roles[user.Name] = user.Role
	}
	for _, name := range denied {
		if cmp.Or(newRoles[name], roles[name]) == ops.RoleAdmin {
			warnings = append(warnings,
				name+" is an administrator, to whom no ACL applies: the denial has no effect while it has that role")
		}
	}
	return warnings
}
