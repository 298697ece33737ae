package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Each reload renames the series on some of three ways to the receiver. Exactly these get a staleness marker.
func TestReloadEndsTheSeriesThatItRenames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d := fx.newDivvy()

	endpoint := func(name string) string {
		rule := fmt.Sprintf("name = %q\nwrite_relabel_config {\ntarget_label = \"way\"\nreplacement = \"%[1]s1\"\n}\n", name)
		return fx.formatEndpoint(29009, rule)
	}
	config := fx.formatFleetConfig("", endpoint("a"), endpoint("b")) + `
		prometheus.relabel "r" {
			forward_to = [prometheus.remote_write.other.receiver]
			rule {
				target_label = "team"
				replacement  = "shop"
			}
		}
		prometheus.remote_write "other" {
			external_labels = {zone = "north"}
		` + endpoint("c") + "}"
	config = strings.Replace(config, "sink.receiver]", "sink.receiver, prometheus.remote_write.other.receiver ]", 1)
	d.configure(config)
	d.start()

	// countSeries returns the series that continue, and those that have ended.
	countSeries := func(text string) (live, ended int) {
		for name, points := range fx.receiver.SelectSeries(text) {
			switch slices.IndexFunc(points, func(p testbed.Point) bool { return value.IsStaleNaN(p.V) }) {
			case -1:
				live++
			case len(points) - 1:
				ended++
			default:
				t.Fatalf("%s continues after its marker", name)
			}
		}
		return live, ended
	}
	await := func(renames int) {
		t.Helper()
		fx.waitUntil(30*time.Second, fmt.Sprintf("%d renames have ended their series", renames), func() bool {
			perWay, _ := countSeries(`way="a1"`)
			live, ended := countSeries("")
			return perWay > 5 && live == 3*perWay && ended == renames*perWay
		})
	}
	await(0)

	for i, edit := range [][2]string{
		{"remote_write.other.receiver ]", "relabel.r.receiver]"},
		{`"shop"`, `"cart"`},
		{`"north"`, `"south"`},
		{`"b1"`, `"b2"`},
	} {
		config = strings.Replace(config, edit[0], edit[1], 1)
		d.configure(config)
		if status, body := d.get("/-/reload"); status != http.StatusOK {
			t.Fatal(body)
		}
		await(i + 1)
	}
}
