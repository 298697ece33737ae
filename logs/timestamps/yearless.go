package timestamps

import "time"

// This file completes dates that have no year, such as syslog timestamps.

// tolerance is how far a date may be ahead of the clock and still belong to the present. It
// is the largest difference between two time zones, because the zone of a log may be unknown.
const tolerance = 26 * time.Hour

// MaxSkew is how far the clock of a log's writer may be ahead. By default, Loki rejects later
// times. Callers replace a completed date that is further ahead with the current time.
const MaxSkew = 10 * time.Minute

// CompleteYear returns the latest time with the month, day and clock of date in loc that is at
// most 26 hours after now. It ignores the year and location of date. February 29 is placed
// in a leap year.
func CompleteYear(date time.Time, loc *time.Location, now time.Time) time.Time {
	_, month, day := date.Date()
	hour, minute, second := date.Clock()

	limit := now.Add(tolerance)
	for year := limit.In(loc).Year(); ; year-- {
		if month == time.February && day == 29 && !isLeap(year) {
			continue
		}
		if t := time.Date(year, month, day, hour, minute, second, date.Nanosecond(), loc); !t.After(limit) {
			return t
		}
	}
}

func isLeap(year int) bool {
	skipsLeapDay := year%100 == 0 && year%400 != 0
	return year%4 == 0 && !skipsLeapDay
}
