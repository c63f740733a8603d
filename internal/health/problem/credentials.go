package problem

// CannotVerifyCredentials is the message of a node that has no users to check credentials against, for example because its disk is empty.
// The error's code must be NO_LEADER, on which clients try another node. Commands therefore recognize the error by this message, which
// must not change.
const CannotVerifyCredentials = "this node is not ready and cannot verify these credentials"
