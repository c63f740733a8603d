//go:build synctests

package main

const hasTag = true
