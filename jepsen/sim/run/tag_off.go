//go:build !synctests

package main

const hasTag = false
