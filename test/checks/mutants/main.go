// Command mutants breaks the code in one place after the other and runs the test
// that must notice. A mutation that is missed means that a rule has no test.
//
//	go run ./test/checks/mutants [-only NAME] [-share 0/3] [-j 2]
package main

import (
	"slices"

	"github.com/cpnode/cpnode/test/framework/mutation"
)

var mutations = slices.Concat(nodeMutations, tierMutations, gateMutations, groupMutations, trashMutations, epochMutations, accessMutations, inlineMutations, portMutations, readMutations,
	recordMutations, mergeMutations, compactionMutations, transactionMutations, transactionReadMutations, transactionPortMutations, storeHealthMutations, remoteMutations,
	registryMutations, drainMutations, shareMutations, icebergMutations, electionMutations, lifelineMutations)

func main() { mutation.Main(mutations, 2) }

// test is tests of a package by their names, as go test -run takes them.
func test(pkg, run string) mutation.Test { return mutation.Test{Package: pkg, Run: run} }
