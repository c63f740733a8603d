package plane

import (
	"fmt"
)

// PeerEtcd is the one peer that Options.Peer may name.
const PeerEtcd = "etcd"

// aheadOfEtcd is the goal for the rate of commits over that of etcd's equal transactions, by clients.
var aheadOfEtcd = map[int]float64{1: 1.5, 8: 2, manyClients: 3, mostClients: 4}

// besideEtcd runs the same loads alternately on three processes of each system.
func (r *runner) besideEtcd() {
	r.step("etcd: building it")
	peer := r.startEtcd()
	defer peer.kill()
	r.withProcesses(func(p *processes) {
		t := p.createTopic(usualPartitions)
		for _, clients := range r.options.Scale.Clients {
			r.step("etcd: commits of %s", clientsText(clients))
			s := r.inTurns(peer.turn("txn", clients), p.commits(t, clients), peer.turn("put", clients))
			r.addCommitsBesideEtcd(clients, s[1], s[0], s[2])
		}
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
	line.atLeast(fmt.Sprintf("at least %gx the rate of transactions", aheadOfEtcd[clients]), line.Floor.RateRatio, aheadOfEtcd[clients])
	line.atLeast("at least 1.2x the rate of puts of 1 KB", ours.rate()/put.rate(), 1.2)
	line.atMost("at most 0.8 of a transaction's bytes on disk", ours.writtenEach()/max(1, txn.writtenEach()), 0.8)
	line.Note = fmt.Sprintf("three nodes take %s of processor time and write %.0f bytes; etcd %s and %.0f; its puts %.0f/s",
		latency(ours.cpuEach()), ours.writtenEach(), latency(txn.cpuEach()), txn.writtenEach(), put.rate())
}
