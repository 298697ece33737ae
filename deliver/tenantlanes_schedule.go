package deliver

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// idleLaneTime is the interval at which the lanes of idle tenants are removed.
const idleLaneTime = time.Minute

// A tenantSchedule holds the lanes of tenants and starts each when its request is due. A waiting lane
// has no goroutine and no timer. It is safe for concurrent use.
type tenantSchedule struct {
	client *receiverClient
	start  func(*tenantLane) // must not block; the lane is busy until tryRelease
	timer  *time.Timer       // fires at the first alarm

	mu      sync.Mutex
	lanes   map[string]*tenantLane
	alarms  []laneAlarm // sorted by time
	sweptAt time.Time
}

// A tenantLane is a lane with its state in a tenantSchedule.
type tenantLane struct {
	*lane
	isBusy  bool      // it has a sender
	alarmAt time.Time // of its first alarm; zero: unknown
}

// A laneAlarm is a time at which a lane is checked. Its records may have been sent by then.
type laneAlarm struct {
	at   time.Time
	lane *tenantLane
}

func newTenantSchedule(client *receiverClient, start func(*tenantLane)) *tenantSchedule {
	return &tenantSchedule{
		client:  client,
		start:   start,
		timer:   time.NewTimer(0),
		lanes:   map[string]*tenantLane{},
		sweptAt: time.Now(),
	}
}

// run starts the lanes that become due, are hurried or are drained, until ctx is done.
func (s *tenantSchedule) run(ctx context.Context) {
	defer s.timer.Stop()

	drain := s.client.drain.started
	_, hurried := s.client.hurried.Get()
	s.checkAll() // Hurry may have been called since the first record

	for {
		select {
		case <-s.timer.C:
			s.checkAlarms()
		case <-hurried:
			_, hurried = s.client.hurried.Get()
			s.checkAll()
		case <-drain:
			drain = nil
			s.checkAll()
		case <-ctx.Done():
			return
		}
	}
}

// add adds rec to the lane of its tenant.
func (s *tenantSchedule) add(rec queuedRecord) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	if now.Sub(s.sweptAt) >= idleLaneTime {
		maps.DeleteFunc(s.lanes, func(_ string, ln *tenantLane) bool { return s.isIdleLocked(ln) })
		s.sweptAt = now
	}

	ln := s.lanes[rec.tenant]
	if ln == nil {
		ln = &tenantLane{lane: newLane()}
		s.lanes[rec.tenant] = ln
	}

	ln.add(rec)
	s.checkLocked(ln, now)
}

func (s *tenantSchedule) isIdleLocked(ln *tenantLane) bool {
	_, isWaiting := ln.findDue(s.client, 0)
	return !isWaiting && !ln.isBusy
}

// tryRelease takes a busy lane back from its sender. It returns false if another request is due.
func (s *tenantSchedule) tryRelease(ln *tenantLane) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	ln.isBusy = s.planLocked(ln, time.Now())
	return !ln.isBusy
}

func (s *tenantSchedule) checkAll() {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	for _, ln := range s.lanes {
		s.checkLocked(ln, now)
	}
}

// checkAlarms checks the lanes whose alarms have passed, and sets the timer to the next one.
func (s *tenantSchedule) checkAlarms() {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	for len(s.alarms) > 0 && !s.alarms[0].at.After(now) {
		ln := s.alarms[0].lane
		s.alarms[0] = laneAlarm{}
		s.alarms = s.alarms[1:]

		ln.alarmAt = time.Time{}
		s.checkLocked(ln, now)
	}

	if len(s.alarms) > 0 {
		s.timer.Reset(time.Until(s.alarms[0].at))
	}
}

// checkLocked starts ln if it has no sender and its request is due.
func (s *tenantSchedule) checkLocked(ln *tenantLane, now time.Time) {
	if !ln.isBusy && s.planLocked(ln, now) {
		ln.isBusy = true
		s.start(ln)
	}
}

// planLocked reports whether a request of ln is due. For a later request it sets an alarm.
func (s *tenantSchedule) planLocked(ln *tenantLane, now time.Time) (isDue bool) {
	hurryBelow, _ := s.client.hurried.Get()
	due, isWaiting := ln.findDue(s.client, hurryBelow)
	if !isWaiting {
		return false
	}
	if !due.After(now) || s.isDraining() {
		return true
	}

	if ln.alarmAt.IsZero() || due.Before(ln.alarmAt) {
		s.addAlarmLocked(ln, due)
	}
	return false
}

func (s *tenantSchedule) addAlarmLocked(ln *tenantLane, at time.Time) {
	i, _ := slices.BinarySearchFunc(s.alarms, at, func(a laneAlarm, at time.Time) int { return a.at.Compare(at) })
	s.alarms = slices.Insert(s.alarms, i, laneAlarm{at: at, lane: ln})
	ln.alarmAt = at

	if i == 0 {
		s.timer.Reset(time.Until(at))
	}
}

func (s *tenantSchedule) isDraining() bool {
	select {
	case <-s.client.drain.started:
		return true
	default:
		return false
	}
}
