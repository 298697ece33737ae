package otlpclient

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestTimeoutNamesItsArgument(t *testing.T) {
	for elapsed, want := range map[time.Duration]bool{time.Second: false, 5 * time.Second: true} {
		err := explainTimeout(status.Error(codes.DeadlineExceeded, "late"), elapsed, 5*time.Second)
		a := classifyGRPCError(err)
		if a.Code != "otlp_DeadlineExceeded" || strings.Contains(a.Text, "(timeout: 5s)") != want {
			t.Errorf("after %s: got %+v", elapsed, a)
		}
	}
}
