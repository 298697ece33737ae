// Busy spends a tenth of a core in one function.
package main

import "time"

//go:noinline
func burnInGo() (sum int) {
	for i := range 4_000_000 {
		sum += i * i
	}
	return sum
}

func main() {
	for range time.Tick(23 * time.Millisecond) {
		burnInGo()
	}
}
