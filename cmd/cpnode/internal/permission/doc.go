// Package permission builds ACLs from the words of a command line or a file, and finds the login of a command. The commands for access
// control, apply and migrate share it.
package permission
