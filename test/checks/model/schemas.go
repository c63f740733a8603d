package model

type schemaID struct {
	ID natural `json:"id"`
}

func (m *Model) recordSchemaID(r schemaID) (any, string) {
	m.changed = r.ID > m.highestSchemaID
	m.highestSchemaID = max(m.highestSchemaID, r.ID)
	return map[string]any{"highest_id": m.highestSchemaID}, ""
}

func (g *Gen) recordSchemaID(m *Model) any {
	return schemaID{m.highestSchemaID + natural(g.upTo(4)) - 2}
}
