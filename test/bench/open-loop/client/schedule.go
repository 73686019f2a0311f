package main

import (
	"log"
	"math"
	"slices"
	"sync"
	"time"
)

// A schedule holds the time at which each record is due, and its latency from that time. Counting from the time of
// sending would hide a stall from all the records that it held back (coordinated omission).
type schedule struct {
	start         time.Time
	rate          int
	count         int
	firstMeasured int // Earlier records are the warm-up.
	allDelivered  chan struct{}
	listsWaits    bool

	mutex       sync.Mutex
	latencies   []time.Duration // One per measured record; zero until the record is delivered.
	undelivered int
}

func newSchedule(o options) *schedule {
	warmUp, measured := int(o.WarmUpSeconds*float64(o.Rate)), int(o.Seconds*float64(o.Rate))
	if measured <= 0 {
		log.Fatal("The rate and the number of seconds must be positive")
	}
	return &schedule{
		rate:          o.Rate,
		count:         warmUp + measured,
		firstMeasured: warmUp,
		listsWaits:    o.ListsWaits,
		allDelivered:  make(chan struct{}),
		latencies:     make([]time.Duration, measured),
		undelivered:   measured,
	}
}

func (s *schedule) due(index int) time.Time {
	return s.start.Add(time.Duration(index) * time.Second / time.Duration(s.rate))
}

func (s *schedule) deliver(index int, now time.Time) {
	if index < s.firstMeasured {
		return
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.latencies[index-s.firstMeasured] != 0 {
		log.Fatalf("Record %d was delivered twice", index)
	}
	s.latencies[index-s.firstMeasured] = now.Sub(s.due(index))
	if s.undelivered--; s.undelivered == 0 {
		close(s.allDelivered)
	}
}

// await returns the statistics once every record is delivered, or `drain` after the last one was due. An undelivered
// record counts with the time it has waited so far, which makes the percentiles lower bounds.
func (s *schedule) await(drain time.Duration) map[string]any {
	select {
	case <-s.allDelivered:
	case <-time.After(time.Until(s.due(s.count)) + drain):
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	now, sorted := time.Now(), slices.Clone(s.latencies)
	for i, latency := range sorted {
		if latency == 0 {
			sorted[i] = now.Sub(s.due(s.firstMeasured + i))
		}
	}
	slices.Sort(sorted)
	quantileMs := func(q float64) float64 {
		return float64(sorted[int(math.Ceil(q*float64(len(sorted))))-1].Microseconds()) / 1000
	}
	result := map[string]any{
		"records":     len(sorted),
		"undelivered": s.undelivered,
		"p50Ms":       quantileMs(0.5),
		"p99Ms":       quantileMs(0.99),
		"p9999Ms":     quantileMs(0.9999),
	}
	if s.listsWaits {
		result["slowWaits"] = s.waitsAbove(sorted[len(sorted)*999/1000])
	}
	return result
}

// waitsAbove returns when each record with at least this latency was due and delivered, in ms since the epoch.
func (s *schedule) waitsAbove(threshold time.Duration) (waits [][2]float64) {
	epochMs := func(t time.Time) float64 { return float64(t.UnixMicro()) / 1000 }
	for i, latency := range s.latencies {
		if due := s.due(s.firstMeasured + i); latency >= threshold {
			waits = append(waits, [2]float64{epochMs(due), epochMs(due.Add(latency))})
		}
	}
	return waits
}
