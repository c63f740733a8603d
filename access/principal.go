package access

// Grants is Allows for a client that has no connection, such as the member of a group between its heartbeats: only
// the kind, name, groups and host of the identity count, and no credential that could lapse.
func (g *Guard) Grants(id *Identity, right Right) bool {
	r := g.rules()
	if _, known := r.users[id.Name]; !known && (id.Kind == ByPassword || id.Kind == ByToken) {
		return false
	}
	return !g.usurps(r, id) && (g.unlimited(r, id) || r.grant(id, right))
}
