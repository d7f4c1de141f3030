package netswitch

import (
	"encoding/binary"
	"net/netip"
)

// In this package, a frame is an Ethernet frame prefixed with the virtio-net header that Linux
// uses on packet sockets. The ten-byte header shows whether the TCP or UDP checksum must still
// be computed, and whether the frame is a superframe that must still be split into segments.
// Its fields are in native byte order.
const (
	offloadLen = 10 // flags, type, header length, segment size, checksum start, checksum offset

	offloadFlags     = 0
	offloadType      = 1
	offloadSegment   = 4
	offloadSumStart  = 6
	offloadSumOffset = 8

	needsChecksum = 1

	typeNone = 0
	typeTCP4 = 1
	typeTCP6 = 4
	typeECN  = 0x80 // a flag combined with a type
)

const (
	etherLen   = 14
	etherIPv4  = 0x0800
	etherARP   = 0x0806
	etherIPv6  = 0x86dd
	ipv4Len    = 20
	ipv6Len    = 40
	tcpLen     = 20
	protoTCP   = 6
	protoICMP6 = 58

	tcpSeq, tcpOffset, tcpFlags, tcpSum = 4, 12, 13, 16

	flagFIN, flagPSH, flagCWR = 0x01, 0x08, 0x80

	// maxFrame is the maximum length of a superframe, which holds 64 KiB of IP data.
	maxFrame = offloadLen + etherLen + 1<<16
)

type mac [6]byte

// group reports whether m is a multicast or broadcast address.
func (m mac) group() bool { return m[0]&1 != 0 }

// header holds the fields of a frame that forwarding and rules need.
type header struct {
	dst, src mac
	dstIP    netip.Addr // zero if there is none; for ARP, the target address

	// resolves is true for ARP and IPv6 neighbour discovery.
	resolves bool

	// tcp reports whether the ports and offsets below are set. It is false for fragments,
	// because only the first fragment has ports.
	tcp              bool
	srcPort, dstPort uint16
	ipAt, tcpAt      int // offsets into the Ethernet frame
	dataAt, dataEnd  int
}

// parse parses the header of an Ethernet frame that has no offload header. It returns false if
// the frame is too short. Any other frame that it cannot parse is treated as a non-IP frame.
func parse(eth []byte) (header, bool) {
	var h header
	if len(eth) < etherLen {
		return h, false
	}
	copy(h.dst[:], eth)
	copy(h.src[:], eth[6:])
	switch binary.BigEndian.Uint16(eth[12:]) {
	case etherARP:
		h.resolves = true
		// Ethernet and IPv4 only: hardware length 6, protocol length 4.
		if a := eth[etherLen:]; len(a) >= 28 && a[4] == 6 && a[5] == 4 {
			h.dstIP = netip.AddrFrom4([4]byte(a[24:28]))
		}
	case etherIPv4:
		h.parseIPv4(eth)
	case etherIPv6:
		h.parseIPv6(eth)
	}
	return h, true
}

func (h *header) parseIPv4(eth []byte) {
	ip := eth[etherLen:]
	if len(ip) < ipv4Len || ip[0]>>4 != 4 {
		return
	}
	headerLen := int(ip[0]&0xf) * 4
	total := int(binary.BigEndian.Uint16(ip[2:]))
	if total == 0 {
		total = len(ip) // more than 64 KiB does not fit the field
	}
	if headerLen < ipv4Len || total < headerLen || total > len(ip) {
		return
	}
	h.dstIP = netip.AddrFrom4([4]byte(ip[16:20]))
	fragment := binary.BigEndian.Uint16(ip[6:])&0x3fff != 0 // the more-fragments flag or an offset is set
	if ip[9] == protoTCP && !fragment {
		h.parseTCP(eth, etherLen, etherLen+headerLen, etherLen+total)
	}
}

func (h *header) parseIPv6(eth []byte) {
	ip := eth[etherLen:]
	if len(ip) < ipv6Len || ip[0]>>4 != 6 {
		return
	}
	total := ipv6Len + int(binary.BigEndian.Uint16(ip[4:]))
	if total == ipv6Len {
		total = len(ip)
	}
	if total > len(ip) {
		return
	}
	h.dstIP = netip.AddrFrom16([16]byte(ip[24:40]))
	next, at := ip[6], ipv6Len
	for {
		switch next {
		case 0, 43, 60: // hop-by-hop, routing and destination options
			if at+8 > total {
				return
			}
			next, at = ip[at], at+8*(1+int(ip[at+1]))
			continue
		case protoTCP:
			h.parseTCP(eth, etherLen, etherLen+at, etherLen+total)
		case protoICMP6:
			// Router and neighbour solicitation and advertisement, redirect.
			h.resolves = at < total && ip[at] >= 133 && ip[at] <= 137
		}
		return
	}
}

func (h *header) parseTCP(eth []byte, ipAt, at, end int) {
	if at+tcpLen > end {
		return
	}
	data := at + int(eth[at+tcpOffset]>>4)*4
	if data < at+tcpLen || data > end {
		return
	}
	h.tcp = true
	h.srcPort = binary.BigEndian.Uint16(eth[at:])
	h.dstPort = binary.BigEndian.Uint16(eth[at+2:])
	h.ipAt, h.tcpAt, h.dataAt, h.dataEnd = ipAt, at, data, end
}

// segmentSize returns the payload size of each segment of a TCP superframe, or 0 for any other
// frame.
func segmentSize(frame []byte, h header) int {
	kind := frame[offloadType] &^ typeECN
	size := int(binary.NativeEndian.Uint16(frame[offloadSegment:]))
	if !h.tcp || kind != typeTCP4 && kind != typeTCP6 || size >= h.dataEnd-h.dataAt {
		return 0
	}
	return size
}

// wireFrames returns the number of frames that a physical link would carry for this frame.
func wireFrames(frame []byte, h header) int64 {
	size := segmentSize(frame, h)
	if size == 0 {
		return 1
	}
	return int64((h.dataEnd - h.dataAt + size - 1) / size)
}

// split splits a TCP superframe into segments as a network card would, each in its own buffer.
// For any other frame it returns a single copy.
//
// A segment's checksum is left partial, as its offload header indicates: it covers only the
// pseudo-header. The kernel completes it or skips the check, as it does for its own segments.
func split(frame []byte, h header) [][]byte {
	size := segmentSize(frame, h)
	if size == 0 {
		return [][]byte{append([]byte(nil), frame...)}
	}
	eth := frame[offloadLen:]
	data := eth[h.dataAt:h.dataEnd]
	seq := binary.BigEndian.Uint32(eth[h.tcpAt+tcpSeq:])
	v4 := eth[h.ipAt]>>4 == 4

	segments := make([][]byte, 0, wireFrames(frame, h))
	for at := 0; at < len(data); at += size {
		piece := data[at:min(at+size, len(data))]
		out := make([]byte, offloadLen+h.dataAt+len(piece))
		out[offloadFlags] = needsChecksum
		out[offloadType] = typeNone
		binary.NativeEndian.PutUint16(out[offloadSumStart:], uint16(h.tcpAt))
		binary.NativeEndian.PutUint16(out[offloadSumOffset:], tcpSum)

		seg := out[offloadLen:]
		copy(seg, eth[:h.dataAt])
		copy(seg[h.dataAt:], piece)

		ip, tcp := seg[h.ipAt:h.tcpAt], seg[h.tcpAt:]
		if v4 {
			binary.BigEndian.PutUint16(ip[2:], uint16(len(ip)+len(tcp)))
			id := binary.BigEndian.Uint16(ip[4:])
			binary.BigEndian.PutUint16(ip[4:], id+uint16(len(segments)))
			ip[10], ip[11] = 0, 0
			binary.BigEndian.PutUint16(ip[10:], ^fold(sum(0, ip)))
		} else {
			binary.BigEndian.PutUint16(ip[4:], uint16(len(ip)-ipv6Len+len(tcp)))
		}
		binary.BigEndian.PutUint32(tcp[tcpSeq:], seq+uint32(at))
		if at > 0 {
			tcp[tcpFlags] &^= flagCWR // only the first segment carries CWR
		}
		if at+len(piece) < len(data) {
			tcp[tcpFlags] &^= flagFIN | flagPSH // only the last segment carries these
		}
		binary.BigEndian.PutUint16(tcp[tcpSum:], fold(pseudoSum(ip, v4, len(tcp))))
		segments = append(segments, out)
	}
	return segments
}

// pseudoSum returns the sum of the TCP pseudo-header: addresses, protocol and length.
func pseudoSum(ip []byte, v4 bool, tcpLen int) uint64 {
	addresses := ip[8:40]
	if v4 {
		addresses = ip[12:20]
	}
	return sum(uint64(protoTCP)+uint64(tcpLen), addresses)
}

// sum adds the 16-bit words of b to acc. The result is the Internet checksum before folding.
func sum(acc uint64, b []byte) uint64 {
	for ; len(b) >= 2; b = b[2:] {
		acc += uint64(binary.BigEndian.Uint16(b))
	}
	if len(b) == 1 {
		acc += uint64(b[0]) << 8
	}
	return acc
}

func fold(acc uint64) uint16 {
	for acc > 0xffff {
		acc = acc>>16 + acc&0xffff
	}
	return uint16(acc)
}
