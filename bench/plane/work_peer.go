package plane

import (
	"fmt"
)

// PeerEtcd is the one peer that Options.Peer may name.
const PeerEtcd = "etcd"

// aheadOfEtcd is the goal for the rate of commits over that of etcd's equal transactions, by clients.
// Other numbers of clients have no goal.
var aheadOfEtcd = map[int]float64{1: 1.5, 8: 2}

// besideEtcd starts three processes of each system.
func (r *runner) besideEtcd(fn func(*processes, topic, *etcd)) {
	peer := r.startEtcd(r.options.PeerBinary)
	defer peer.kill()
	r.withProcesses(func(p *processes) { fn(p, p.createTopic(usualPartitions), peer) })
}

// commitsBesideEtcd runs the same load alternately on this release, on etcd, and on the baseline if there is one.
func (r *runner) commitsBesideEtcd() {
	r.besideEtcd(func(p *processes, t topic, peer *etcd) {
		if r.options.Baseline == "" {
			r.compareCommits(p, t, peer, nil)
			return
		}
		r.withProcessesOf(r.options.Baseline, func(baseline *processes) { r.compareCommits(p, t, peer, baseline) })
	})
}

// compareCommits takes a nil baseline if there is none.
func (r *runner) compareCommits(p *processes, t topic, peer *etcd, baseline *processes) {
	var baselineTopic topic
	if baseline != nil {
		baselineTopic = baseline.createTopic(usualPartitions)
	}
	for _, clients := range r.options.Scale.Clients {
		r.step("etcd: commits of %s", clientsText(clients))
		turns := []turn{peer.turn("txn", clients), p.commits(t, clients), peer.turn("put", clients)}
		if baseline != nil {
			turns = append(turns, baseline.commits(baselineTopic, clients))
		}
		s := r.inTurns(turns...)
		if r.addCommitsBesideEtcd(clients, s[1], s[0], s[2]); baseline != nil {
			r.addCommitsBesideBaseline(clients, s[1], s[3], s[0])
		}
	}
}

func (r *runner) addCommitsBesideBaseline(clients int, ours, baseline, txn sample) {
	line := r.add(PeerEtcd, "commits, "+clientsText(clients), "files/s", ours.figures()).against("the baseline", baseline.figures())
	line.atLeast("at least the baseline's rate", line.Floor.RateRatio, 1)
	line.Note = fmt.Sprintf("the baseline has %.2fx the rate of etcd's transactions, and takes %s of processor time",
		baseline.rate()/txn.rate(), latency(baseline.cpuEach()))
}

func (r *runner) readsBesideEtcd() {
	r.besideEtcd(func(p *processes, t topic, peer *etcd) {
		for _, clients := range []int{1, manyClients} {
			r.step("etcd: reads of %s", clientsText(clients))
			s := r.inTurns(p.turn(clients, p.read(t)), peer.turn("get", clients))
			line := r.add(PeerEtcd, "linearizable reads, "+clientsText(clients), "reads/s", s[0].figures()).against("etcd, one key", s[1].figures())
			line.atLeast("at least 1.4x etcd's rate", line.Floor.RateRatio, 1.4)
		}
	})
}

func (r *runner) addCommitsBesideEtcd(clients int, ours, txn, put sample) {
	line := r.add(PeerEtcd, "commits, "+clientsText(clients), "files/s", ours.figures()).against("etcd, 10 keys", txn.figures())
	if goal, hasGoal := aheadOfEtcd[clients]; hasGoal {
		line.atLeast(fmt.Sprintf("at least %gx the rate of transactions", goal), line.Floor.RateRatio, goal)
	}
	line.atLeast("at least 1.2x the rate of puts of 1 KB", ours.rate()/put.rate(), 1.2)
	line.atMost("at most 0.8 of a transaction's bytes on disk", ours.writtenEach()/max(1, txn.writtenEach()), 0.8)
	line.Note = fmt.Sprintf("three nodes take %s of processor time and write %.0f bytes; etcd %s and %.0f; its puts %.0f/s",
		latency(ours.cpuEach()), ours.writtenEach(), latency(txn.cpuEach()), txn.writtenEach(), put.rate())
}
