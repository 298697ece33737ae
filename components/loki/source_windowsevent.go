package loki

import (
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// SourceWindowsEvent returns the component type loki.source.windowsevent. The component is
// inactive. It exists so that one file can serve divvy on Linux and Alloy on Windows.
func SourceWindowsEvent() component.Kind {
	build := func(component.Env, windowsEventArguments) (component.Instance[windowsEventArguments], error) {
		const reason = "reads no events: this component works only in Alloy on Windows"
		return component.Inactive[windowsEventArguments](reason), nil
	}
	return component.Of[windowsEventArguments, component.None]("loki.source.windowsevent", build).
		As(accounting.RoleSource)
}

type windowsEventArguments struct {
	ForwardTo      []Receiver        `alloy:"forward_to,attr"`
	Name           string            `alloy:"eventlog_name,attr,optional"`
	Query          string            `alloy:"xpath_query,attr,optional"`
	Labels         map[string]string `alloy:"labels,attr,optional"`
	Locale         int               `alloy:"locale,attr,optional"`
	Bookmark       string            `alloy:"bookmark_path,attr,optional"`
	LegacyBookmark string            `alloy:"legacy_bookmark_path,attr,optional"`
	PollInterval   time.Duration     `alloy:"poll_interval,attr,optional"`
	ExcludeData    bool              `alloy:"exclude_event_data,attr,optional"`
	ExcludeMessage bool              `alloy:"exclude_event_message,attr,optional"`
	ExcludeUser    bool              `alloy:"exclude_user_data,attr,optional"`
	IncomingTime   bool              `alloy:"use_incoming_timestamp,attr,optional"`
}
