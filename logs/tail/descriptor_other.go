//go:build !linux

package tail

import "os"

// findBirthTime returns when a file was created, Unix ns; 0: it is not known.
func findBirthTime(*os.File) int64 { return 0 }

// findCurrentPath returns "", because only Linux reveals the present name of an open file.
func findCurrentPath(*os.File) string { return "" }
