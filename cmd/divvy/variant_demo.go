//go:build demo

package main

// isDemoBuild is set by the build tag demo, which leaves out most components.
const isDemoBuild = true
