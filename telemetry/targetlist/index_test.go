package targetlist

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestMemoEqualsARecomputationAndComputesOnlyNewTargets(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		var memo Memo[string]
		var list []telemetry.Target
		for range 30 {
			previous := slices.Clone(list)
			for range random.IntN(5 + int(seed%8)*5) {
				switch at := random.IntN(len(list) + 1); {
				case random.IntN(10) == 0:
					random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
				case at < len(list) && random.IntN(3) == 0:
					list = slices.Delete(list, at, at+1)
				default:
					list = slices.Insert(list, at, labels.FromStrings("n", fmt.Sprint(random.IntN(40+int(seed)))))
				}
			}
			results := memo.Map(list, func(x telemetry.Target) string {
				if slices.Contains(previous, x) {
					t.Fatalf("seed %d: %s is computed again", seed, x)
				}
				return x.String()
			})
			if !slices.EqualFunc(list, results, func(x telemetry.Target, s string) bool { return x.String() == s }) {
				t.Fatalf("seed %d: got %v for %v", seed, results, list)
			}
		}
	}
}

func TestPackMergesLabelsAndRepairsThem(t *testing.T) {
	got := Pack(model.LabelSet{"a": "shared", "b": "shared", "c": "x\xff"}, []model.LabelSet{{"a": "own", "b": ""}})
	if want := labels.FromStrings("a", "own", "c", telemetry.Text("x\xff")); len(got) != 1 || got[0] != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
