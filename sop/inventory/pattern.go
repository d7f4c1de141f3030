package inventory

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

var (
	bracketedPort = regexp.MustCompile(`^\[(.+)\]:([0-9]+)$`)
	trailingPort  = regexp.MustCompile(`^((?:[\pL\pN_.-]|\[[^\]]*\])+):([0-9]+)$`)
)

// expandPattern lists the hosts that a host key stands for, and the SSH port
// that it names: db1, db1:2222, [fd00::1]:2222, 10.0.0.[1:3], db[01:20:2], node-[a:c].
func expandPattern(pattern string) (names []string, port string, err error) {
	if !strings.ContainsAny(pattern, ":[") {
		return []string{pattern}, "", nil
	}
	hosts := pattern
	m := bracketedPort.FindStringSubmatch(pattern)
	if m == nil {
		m = trailingPort.FindStringSubmatch(pattern)
	}
	if m != nil {
		hosts, port = m[1], strings.TrimLeft(m[2], "0")
	}
	if bare := strings.Trim(hosts, "[]"); bare != hosts {
		if ip, err := netip.ParseAddr(bare); err == nil {
			return nil, "", fmt.Errorf("host %s has its address in brackets: write %s", pattern, ip)
		}
	}
	if err := expandRanges("", hosts, &names); err != nil {
		return nil, "", fmt.Errorf("host range %s: %w", pattern, err)
	}
	return names, port, nil
}

const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

// expandRanges appends the hosts that begin with done and continue as rest says.
func expandRanges(done, rest string, names *[]string) error {
	head, rest, ok := strings.Cut(rest, "[")
	if !ok {
		if *names = append(*names, done+head); len(*names) > maxHosts {
			return fmt.Errorf("%w: it has more than %d hosts", errLimit, maxHosts)
		}
		return nil
	}
	span, tail, closed := strings.Cut(rest, "]")
	bounds := strings.Split(span, ":")
	if len(bounds) == 2 {
		bounds = append(bounds, "1")
	}
	if !closed || len(bounds) != 3 || bounds[1] == "" {
		return fmt.Errorf("[%s is not [begin:end] or [begin:end:step]", rest)
	}
	begin, end, width := cmp.Or(bounds[0], "0"), bounds[1], 0
	if len(begin) > 1 && begin[0] == '0' {
		if width = len(begin); width != len(end) {
			return fmt.Errorf("%s and %s have different lengths", begin, end)
		}
	}
	write := func(i int64) string { return fmt.Sprintf("%0*d", width, i) }
	from, errFrom := strconv.ParseInt(begin, 10, 32)
	to, errTo := strconv.ParseInt(end, 10, 32)
	if i, j := strings.Index(letters, begin), strings.Index(letters, end); i >= 0 && j >= i {
		from, to, errFrom, errTo = int64(i), int64(j), nil, nil
		write = func(i int64) string { return letters[i : i+1] }
	}
	step, err := strconv.ParseInt(bounds[2], 10, 32)
	if cmp.Or(errFrom, errTo, err) != nil || step < 1 {
		return fmt.Errorf("[%s] is not a range of numbers or letters", span)
	}
	for i := from; i <= to; i += step {
		before := len(*names)
		if err := expandRanges(done+head+write(i), tail, names); err != nil || len(*names) == before {
			return err // an empty range after this one leaves no host
		}
	}
	return nil
}
