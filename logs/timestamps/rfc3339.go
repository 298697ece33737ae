package timestamps

import "time"

// RFC3339 parses text like time.RFC3339Nano and returns Unix nanoseconds. The common form has a
// fast path that takes a quarter of the time.
func RFC3339(text []byte) (ns int64, ok bool) {
	if ns, ok := parseRFC3339Fast(text); ok {
		return ns, true
	}

	t, err := time.Parse(time.RFC3339Nano, string(text))
	if err != nil {
		return 0, false
	}
	return unixNano(t)
}

// fractionUnits[n] is the unit, in ns, of a fraction with n digits.
var fractionUnits = [10]int64{1e9, 1e8, 1e7, 1e6, 1e5, 1e4, 1e3, 100, 10, 1}

// parseRFC3339Fast reads 2006-01-02T15:04:05Z, with or without a fraction or an offset in place of Z.
func parseRFC3339Fast(b []byte) (int64, bool) {
	if len(b) < 20 {
		return 0, false
	}
	if b[4] != '-' || b[7] != '-' || b[10] != 'T' {
		return 0, false
	}
	if b[13] != ':' || b[16] != ':' {
		return 0, false
	}

	year := parseTwoDigits(b)*100 + parseTwoDigits(b[2:])
	month := parseTwoDigits(b[5:])
	day := parseTwoDigits(b[8:])
	if year < 1700 || year > 2200 {
		return 0, false
	}
	// The numbers are unsigned, so a month or day of 0 wraps around and is rejected too.
	if month-1 > 11 || day-1 >= daysIn(year, month) {
		return 0, false
	}

	hour := parseTwoDigits(b[11:])
	minute := parseTwoDigits(b[14:])
	second := parseTwoDigits(b[17:])
	if hour > 23 || minute > 59 || second > 59 {
		return 0, false
	}

	b = b[19:]
	fraction := int64(0)
	if b[0] == '.' {
		n := 1
		for ; n < len(b) && n < len(fractionUnits) && b[n]-'0' < 10; n++ {
			fraction = fraction*10 + int64(b[n]-'0')
		}
		if n == 1 {
			return 0, false
		}
		fraction *= fractionUnits[n-1]
		b = b[n:]
	}

	offsetSec, ok := parseZoneOffset(b)
	sec := int64(daysSinceEpoch(year, month, day))*86400 + int64(hour*3600+minute*60+second) - offsetSec
	return sec*int64(time.Second) + fraction, ok
}

// parseTwoDigits returns a number above 99 if b does not start with two digits.
func parseTwoDigits(b []byte) uint {
	tens, units := uint(b[0]-'0'), uint(b[1]-'0')
	if tens > 9 || units > 9 {
		return 10_000
	}
	return tens*10 + units
}

// parseZoneOffset parses Z or an offset such as +01:00, and returns seconds.
func parseZoneOffset(b []byte) (int64, bool) {
	if len(b) == 1 && b[0] == 'Z' {
		return 0, true
	}
	if len(b) != 6 || b[3] != ':' {
		return 0, false
	}
	if b[0] != '+' && b[0] != '-' {
		return 0, false
	}

	hours := parseTwoDigits(b[1:])
	minutes := parseTwoDigits(b[4:])
	if hours > 23 || minutes > 59 {
		return 0, false
	}

	offsetSec := int64(hours*3600 + minutes*60)
	if b[0] == '-' {
		offsetSec = -offsetSec
	}
	return offsetSec, true
}

// daysIn returns how many days a month has.
func daysIn(year, month uint) uint {
	if month != 2 {
		return 30 + (month+month>>3)&1
	}

	skipsLeapDay := year%100 == 0 && year%400 != 0
	if year%4 == 0 && !skipsLeapDay {
		return 29
	}
	return 28
}

// daysSinceEpoch returns the number of days from 1 January 1970 to a date, counted in years that
// begin in March, so that the leap day is the last one.
func daysSinceEpoch(year, month, day uint) int {
	if month < 3 {
		year--
		month += 12
	}
	return int(365*year+year/4-year/100+year/400+(153*(month-3)+2)/5+day-1) - 719468
}
