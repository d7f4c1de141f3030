package command

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// A mistypedError is about the spelling of one value. The synopsis of the target would not help with it.
type mistypedError struct{ error }

// hostValues are the arguments and options whose values name hosts.
var hostValues = []string{"HOST", "HOSTS", "OLD", "NEW", "-to", "-from", "-only", "-host"}

// dottedNumbers matches what can only be meant as an IPv4 address, with the path that -from allows after it.
var dottedNumbers = regexp.MustCompile(`^([0-9]+\.[0-9.]*)(?::/.*)?$`)

// checkAddresses returns an error for a malformed IPv4 address in the value of an argument or an option.
func checkAddresses(name, value string) error {
	if !slices.Contains(hostValues, name) {
		return nil
	}
	for word := range strings.SplitSeq(value, ",") {
		numbers := dottedNumbers.FindStringSubmatch(word)
		if numbers == nil {
			continue
		}
		if _, err := netip.ParseAddr(numbers[1]); err != nil {
			return mistypedError{fmt.Errorf("%s is mistyped: %s is not an IP address\n"+
				"(write four numbers from 0 to 255, without leading zeros)", name, numbers[1])}
		}
	}
	return nil
}
