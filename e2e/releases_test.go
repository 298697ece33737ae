package e2e

import (
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// The commits of the released builds.
const (
	release010 = "0358601"
	release020 = "c98868d"
	release030 = "a1fd3128"
	release040 = "c0057338"
	release050 = "0af2c69e"
	release060 = "728785df"

	latestRelease = release060

	// oldestPeer is the oldest release that can share a cluster with this build, or follow it in a rollback.
	oldestPeer = release060
)

// releases lists the released builds, oldest first.
var releases = []string{release010, release020, release030, release040, release050, release060}

// isAtLeast reports whether a release is not older than oldest. An empty oldest allows all.
func isAtLeast(release, oldest string) bool {
	return slices.Index(releases, release) >= slices.Index(releases, oldest)
}

// buildRelease returns the path of divvy as built from a released commit. Outside make long, it
// skips the test for all releases but the latest, which it builds with the current dependencies.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	if commit != latestRelease {
		testenv.RequireLong(t)
	}
	return buildProgram(t, testenv.Pick(".cache/rebuilt-", ".cache/divvy-")+commit)
}

// A release is a released build of divvy.
type release struct {
	commit  string
	program string // path
}

// forEachRelease runs a subtest for the release oldest and for each later one. The test is parallel
// but its subtests are not, because they take long and would start after all other tests.
func forEachRelease(t *testing.T, oldest string, test func(*testing.T, release)) {
	t.Parallel()
	for _, commit := range releases {
		if !isAtLeast(commit, oldest) {
			continue
		}
		t.Run(commit, func(t *testing.T) {
			test(t, release{commit, buildRelease(t, commit)})
		})
	}
}
