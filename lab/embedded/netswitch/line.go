package netswitch

import (
	"container/heap"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"time"
)

const (
	// heldLimit is the maximum number of bytes queued on one directed link. Without it, a long
	// Delay on a fast link would use unbounded memory.
	heldLimit = 32 << 20

	// The range of the extra delay for a frame that Reorder selects.
	minLag, maxLag = time.Millisecond, 10 * time.Millisecond

	// The token bucket holds 10 ms of traffic, and at least two full frames. The queue in
	// front of it holds 100 ms of traffic, and at least 32 KiB, because TCP's initial window
	// is ten segments.
	minBurst = 2 * 1514
	minQueue = 32 << 10
)

// line models one directed link. It takes frames with timestamps and returns the frames that
// are due. It has no clock, and now must not decrease between calls. It is not safe for
// concurrent use.
type line struct {
	rule  Rule
	rng   *rand.Rand
	queue queue
	bytes int // total size of the queue

	bucket time.Time // when the token bucket has covered all accepted frames
	tail   time.Time // when the last in-order frame is due
	seq    uint64    // sequence number of the last frame queued
	out    uint64    // highest sequence number dequeued

	count Counter
}

// held is a frame in a line's queue.
type held struct {
	frame   []byte
	header  header
	arrived time.Time
	due     time.Time
	seq     uint64
}

// size returns the length of the Ethernet frame, which is what rates and counters use.
func size(frame []byte) int { return len(frame) - offloadLen }

// newLine returns a line with its own random number generator, which depends only on the seed
// and the link's names.
func newLine(seed int64, link Link) *line {
	key := binary.BigEndian.AppendUint64(nil, uint64(seed))
	key = append(key, link.String()...)
	digest := sha256.Sum256(key)
	return &line{rng: rand.New(rand.NewPCG(
		binary.BigEndian.Uint64(digest[:]), binary.BigEndian.Uint64(digest[8:])))}
}

// offer passes a frame to the line. It returns true if the rule does not affect the frame, and
// the caller must then forward it at once. Otherwise the line has dropped the frame or queued
// copies of it. The line does not retain frame.
func (l *line) offer(now time.Time, frame []byte, h header) (through bool) {
	switch {
	case l.rule.Zero() || !l.rule.sees(h):
		return true
	case l.rule.Cut:
		l.count.Cut += wireFrames(frame, h)
		return false
	case h.resolves:
		return true
	}
	for _, f := range split(frame, h) {
		l.take(now, f, h)
	}
	return false
}

// take applies the rule to one matching frame.
func (l *line) take(now time.Time, frame []byte, h header) {
	// Always draw four numbers, so that one field of the rule does not change the numbers that
	// another field gets.
	lose, twin, lag, wobble := l.rng.Float64(), l.rng.Float64(), l.rng.Float64(), l.rng.Float64()

	if lose < l.rule.Loss {
		l.count.Lost++
		return
	}
	leave, ok := l.shape(now, size(frame))
	if !ok || l.bytes+size(frame) > heldLimit {
		l.count.Limited++
		return
	}
	due := leave.Add(l.rule.Delay + time.Duration(wobble*float64(l.rule.Jitter)))
	due = later(due, l.tail)
	if lag < l.rule.Reorder {
		// Leave the tail unchanged, so that later frames overtake this one.
		due = due.Add(minLag + time.Duration(lag/l.rule.Reorder*float64(maxLag-minLag)))
	} else {
		l.tail = due
	}
	l.push(held{frame: frame, header: h, arrived: now, due: due})
	if due.After(now) {
		l.count.Delayed++
	}
	if twin < l.rule.Duplicate {
		l.push(held{frame: frame, header: h, arrived: now, due: due})
		l.count.Duplicated++
	}
}

// shape returns the time at which the token bucket releases a frame of n bytes. It returns
// false if the bucket's queue is full.
func (l *line) shape(now time.Time, n int) (time.Time, bool) {
	rate := l.rule.Rate
	if rate == 0 {
		return now, true
	}
	paid := later(l.bucket, now.Add(-lasts(burst(rate), rate))).Add(lasts(int64(n), rate))
	leave := later(paid, now)
	if leave.Sub(now) > lasts(max(minQueue, rate/10), rate) {
		return time.Time{}, false
	}
	l.bucket = paid
	return leave, true
}

// burst returns the size of the token bucket for a rate, in bytes.
func burst(rate int64) int64 { return max(minBurst, rate/100) }

// lasts returns the time that it takes to send n bytes at a rate.
func lasts(n, rate int64) time.Duration {
	return time.Duration(float64(n) / float64(rate) * float64(time.Second))
}

// set changes the rule and applies it to the queued frames, without drawing random numbers. A
// cut drops the frames, a heal makes them due now, and a new Delay counts from each frame's
// arrival.
func (l *line) set(now time.Time, r Rule) {
	if l.rule.Equal(r) {
		return
	}
	l.rule = r.normal()
	l.bucket, l.tail, l.bytes = time.Time{}, time.Time{}, 0
	waiting := l.queue
	l.queue = nil
	for len(waiting) > 0 {
		f := heap.Pop(&waiting).(held)
		f.due = now
		if !r.Zero() && r.sees(f.header) {
			if r.Cut {
				l.count.Cut++
				continue
			}
			leave, ok := l.shape(now, size(f.frame))
			if !ok {
				l.count.Limited++
				continue
			}
			if r.Rate == 0 {
				leave = f.arrived
			}
			f.due = later(later(now, leave.Add(r.Delay)), l.tail)
			l.tail = f.due
		}
		l.bytes += size(f.frame)
		heap.Push(&l.queue, f)
	}
}

// pop removes and returns the next frame that is due. It returns false if none is due.
func (l *line) pop(now time.Time) (held, bool) {
	if len(l.queue) == 0 || l.queue[0].due.After(now) {
		return held{}, false
	}
	f := heap.Pop(&l.queue).(held)
	l.bytes -= size(f.frame)
	if f.seq < l.out {
		l.count.Reordered++
	}
	l.out = max(l.out, f.seq)
	return f, true
}

// next returns the time at which the next frame is due, or false if the line is empty.
func (l *line) next() (time.Time, bool) {
	if len(l.queue) == 0 {
		return time.Time{}, false
	}
	return l.queue[0].due, true
}

// drop discards all queued frames and returns their number.
func (l *line) drop() int64 {
	n := len(l.queue)
	l.queue, l.bytes, l.tail = nil, 0, time.Time{}
	return int64(n)
}

func (l *line) push(f held) {
	l.seq++
	f.seq = l.seq
	l.bytes += size(f.frame)
	heap.Push(&l.queue, f)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// queue is a min-heap of frames, ordered by due time and then by arrival.
type queue []held

func (q queue) Len() int { return len(q) }

func (q queue) Less(i, j int) bool {
	if !q[i].due.Equal(q[j].due) {
		return q[i].due.Before(q[j].due)
	}
	return q[i].seq < q[j].seq
}

func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }

func (q *queue) Push(x any) { *q = append(*q, x.(held)) }

func (q *queue) Pop() any {
	old := *q
	last := old[len(old)-1]
	old[len(old)-1] = held{}
	*q = old[:len(old)-1]
	return last
}
