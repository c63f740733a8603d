// Package kubernetes is what the pods of the Helm chart run besides nodes and brokers.
//
//   - [Prepare] is the hook before an install, upgrade or rollback. It rejects harmful changes, generates the Secrets, and makes
//     the changes that Helm cannot apply.
//   - [Operate] runs all the time. It replaces outdated nodes while the quorum allows it, joins new ones, and rotates the
//     brokers' token. It keeps no state, and nothing but those changes depends on it.
//   - [AwaitRollout] is the hook after an install, upgrade or rollback.
//   - [FindZone] and [CheckPodCertificate] are the init containers of nodes and brokers.
//
// The names of objects follow from the release's name, as in the chart's templates.
package kubernetes
