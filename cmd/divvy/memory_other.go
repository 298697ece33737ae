//go:build !linux

package main

// limitMemory knows no container limits here.
func limitMemory() int64 { return 0 }

// containerMemory knows none either.
func containerMemory() int64 { return 0 }
