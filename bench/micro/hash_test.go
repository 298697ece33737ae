package micro

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// A new response is in the CPU cache. With thousands of targets, the copy from the previous scrape
// is not.
const (
	hotBytes  = 64 << 10
	coldBytes = 64 << 20
)

// BenchmarkHash recognises text of three usual lengths by its hash, and by
// comparing it with a copy that was kept.
func BenchmarkHash(b *testing.B) {
	text := renderPages(1, false)[0][:hotBytes]
	copies := bytes.Repeat(text, coldBytes/hotBytes)
	seed := maphash.MakeSeed()
	for _, size := range []int{40, 75, 120} {
		run := func(name string, check func(chunk []byte, at int)) {
			b.Run(fmt.Sprintf("%s/%dB", name, size), func(b *testing.B) {
				b.SetBytes(hotBytes)
				scrape := 0
				measureCPU(b, "line", hotBytes/size, func() {
					for at := 0; at+size <= hotBytes; at += size {
						check(text[at:at+size], scrape+at)
					}
					scrape = (scrape + hotBytes) % coldBytes
				})
			})
		}
		var sum uint64
		same := 0
		run("maphash", func(chunk []byte, _ int) { sum += maphash.Bytes(seed, chunk) })
		run("xxhash", func(chunk []byte, _ int) { sum += xxhash.Sum64(chunk) })
		run("compare", func(chunk []byte, at int) {
			if bytes.Equal(chunk, copies[at:at+len(chunk)]) {
				same++
			}
		})
		if same == 0 && sum == 1 {
			b.Fatal("nothing was recognised")
		}
	}
}
