//go:build !demo

package main

const isDemoBuild = false
