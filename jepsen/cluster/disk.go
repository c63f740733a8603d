package cluster

import (
	"os"

	"github.com/cpnode/cpnode/server/localcluster"
)

const hangVar = "CPNODE_FAULT_HANG_FILE"

// AllowHangs lets HangDisk act on a node that has not run yet, of a binary that HasFaults.
func AllowHangs(n *localcluster.Node) { n.Env[hangVar] = n.Log + ".hang" }

// HangDisk keeps writes of the node's raft log and syncs of its state from returning, until ReleaseDisk.
func HangDisk(n *localcluster.Node) error { return os.WriteFile(n.Env[hangVar], nil, 0o600) }

// ReleaseDisk ends HangDisk.
func ReleaseDisk(n *localcluster.Node) error { return os.Remove(n.Env[hangVar]) }
