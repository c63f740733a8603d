package model

// topicGenerators cover the fields that create-topics gained at replicaListsLevel.
var topicGenerators = []generator{
	{op: "create-topics", make: (*Gen).nameReplicas},
	{op: "create-topics", make: (*Gen).inheritDefaults},
}

// changeOf returns a request that changes nothing in the topic, if that exists.
func (g *Gen) changeOf(m *Model, id topicID) createTopic {
	r := createTopic{TopicID: id, Name: g.topicName(), Config: map[string]string{}}
	if t := m.topics[id]; t != nil {
		r.Name = t.name
	}
	return r
}

func (g *Gen) nameReplicas(m *Model) any {
	r := g.changeOf(m, g.target(m).TopicID)
	r.NumPartitions = partition(g.upTo(2))
	for p := range partition(3) {
		if g.one(2) {
			r.Replicas = append(r.Replicas, replicaList{p, pick(g, []int32{}, []int32{1, 2}, []int32{2, 1})})
		}
	}
	if g.one(15) {
		r.Replicas = append(r.Replicas, pick(g, replicaList{0, []int32{3}}, replicaList{3, []int32{1, 1}}, replicaList{3, []int32{-1}}))
	}
	return topicsOf[createTopic]{[]createTopic{r}}
}

// inheritDefaults sets or unsets keys that a copy may inherit, as its migration does, or as a client does after the switch.
func (g *Gen) inheritDefaults(m *Model) any {
	r := g.changeOf(m, pick(g, g.copyTarget(m).TopicID, g.topicID()))
	r.NumPartitions = 1
	t := m.topics[r.TopicID]
	switch {
	case t == nil:
		r.Source = "a"
	case t.migration.follows():
		r.Source = t.migration.Cluster
	}
	r.SourceDefaults = map[string]string{}
	sendsDefaults := r.Source != "" || g.one(15)
	for _, choices := range [][]string{{"retention.ms", "1000", "2000"}, {"cleanup.policy", "delete", "compact"}} {
		key := choices[0]
		if sendsDefaults && !g.one(3) {
			r.SourceDefaults[key] = pick(g, choices[1:]...)
		}
		if g.one(3) {
			r.Config[key] = pick(g, choices[1:]...)
		} else if g.one(2) {
			r.Unset = append(r.Unset, key)
		}
	}
	if g.one(20) {
		r.SourceDefaults[pick(g, "table.enable", "retention.ms")] = "true"
	}
	return topicsOf[createTopic]{[]createTopic{r}}
}
