package deliver

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

// idleLaneTime is the time after which an unused lane is removed. It exceeds usual scrape intervals.
const idleLaneTime = 2 * time.Minute

// A laneSchedule holds the lanes of a queue, and starts a sender for each when its request is due. A
// waiting lane has no goroutine and no timer. It is safe for concurrent use.
type laneSchedule struct {
	sender *batchSender
	client *receiverClient
	start  func(*lane) // must not block; the lane is busy until tryRelease
	timer  *time.Timer // fires at the first alarm

	mu      sync.Mutex
	lanes   map[laneKey]*lane
	tenants map[string]chan struct{} // with a semaphore for Config.Unordered
	alarms  []laneAlarm              // sorted by time
	sweptAt time.Time
}

// A laneKey identifies a lane. The number of lanes is no part of it, because the queue returns a record
// with another number only after all earlier ones are acknowledged.
type laneKey struct {
	tenant string
	index  int
}

// A laneAlarm is a time at which a lane is checked. Its records may have been sent by then.
type laneAlarm struct {
	at   time.Time
	lane *lane
}

func newLaneSchedule(sender *batchSender, start func(*lane)) *laneSchedule {
	return &laneSchedule{
		sender:  sender,
		client:  sender.client,
		start:   start,
		timer:   time.NewTimer(0),
		lanes:   map[laneKey]*lane{},
		tenants: map[string]chan struct{}{},
		sweptAt: time.Now(),
	}
}

// run starts the lanes that become due, are hurried or are drained, until ctx is done.
func (s *laneSchedule) run(ctx context.Context) {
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

// add adds rec to a lane. It returns the number of items from which the reader should wait.
func (s *laneSchedule) add(rec queuedRecord, key laneKey) (maxItems int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	if now.Sub(s.sweptAt) >= idleLaneTime {
		s.removeIdleLocked(now)
	}

	if cap(s.tenants[key.tenant]) != rec.countLanes() {
		s.tenants[key.tenant] = make(chan struct{}, rec.countLanes())
	}

	ln := s.ensureLaneLocked(key)
	ln.senders = s.tenants[key.tenant]
	ln.usedAt = now
	ln.add(rec)
	s.checkLocked(ln, now)

	// The reader must get past the records of a failing tenant. For a single tenant, reading further than
	// its lanes can send would only cost memory.
	hasMany := len(s.tenants) > 1
	s.client.hasManyTenants.Store(hasMany)
	if hasMany {
		return math.MaxInt64
	}

	settings := s.client.settings.Load()
	return int64(len(s.lanes)) * int64(settings.Capacity+settings.MaxItems)
}

func (s *laneSchedule) ensureLaneLocked(key laneKey) *lane {
	if ln := s.lanes[key]; ln != nil {
		return ln
	}

	s.lanes[key] = &lane{evidence: s.sender.loadEvidence(key.tenant)}
	return s.lanes[key]
}

func (s *laneSchedule) findSenders(ln *lane) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return ln.senders
}

func (s *laneSchedule) removeIdleLocked(now time.Time) {
	s.sweptAt = now
	clear(s.tenants)

	for key, ln := range s.lanes {
		_, isWaiting := ln.findDue(s.client, 0)
		if isWaiting || ln.isBusy || len(ln.senders) > 0 || now.Sub(ln.usedAt) < idleLaneTime {
			s.tenants[key.tenant] = ln.senders
			s.sender.evidence.Get(key.tenant) // it must not expire, because all lanes of a tenant share it
		} else {
			delete(s.lanes, key)
		}
	}
}

// tryRelease takes a busy lane back from its sender. It returns false if another request is due.
func (s *laneSchedule) tryRelease(ln *lane) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	ln.isBusy = s.planLocked(ln, time.Now())
	return !ln.isBusy
}

func (s *laneSchedule) checkAll() {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	for _, ln := range s.lanes {
		s.checkLocked(ln, now)
	}
}

// checkAlarms checks the lanes whose alarms have passed, and sets the timer to the next one.
func (s *laneSchedule) checkAlarms() {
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
func (s *laneSchedule) checkLocked(ln *lane, now time.Time) {
	if !ln.isBusy && s.planLocked(ln, now) {
		ln.isBusy = true
		s.start(ln)
	}
}

// planLocked reports whether a request of ln is due. For a later request it sets an alarm.
func (s *laneSchedule) planLocked(ln *lane, now time.Time) (isDue bool) {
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

func (s *laneSchedule) addAlarmLocked(ln *lane, at time.Time) {
	i, _ := slices.BinarySearchFunc(s.alarms, at, func(a laneAlarm, at time.Time) int { return a.at.Compare(at) })
	s.alarms = slices.Insert(s.alarms, i, laneAlarm{at: at, lane: ln})
	ln.alarmAt = at

	if i == 0 {
		s.timer.Reset(time.Until(at))
	}
}

func (s *laneSchedule) isDraining() bool { return syncs.IsClosed(s.client.drain.started) }

// Hurry ends the wait of the appended records for others: see Config.Wait.
func (e *Endpoint) Hurry() { e.client.hurried.Set(e.End()) }
