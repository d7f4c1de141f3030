package servicelog

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"time"
)

var (
	journalPrefix = regexp.MustCompile(`^(\d{4}-\d\d-\d\dT\S+) \S+ [^\s\[]+\[\d+\]:(?: |$)`)
	colors        = regexp.MustCompile("\x1b\\[[0-9;]*m")
	timePrefix    = regexp.MustCompile(
		`^(\d{4})[-/](\d\d)[-/](\d\d)[T ](\d\d:\d\d:\d\d)([.,]\d+)? ?(Z|UTC|GMT|[+-]\d\d:?\d\d)?`)
	// levelLabel matches a level among the first words of a line.
	levelLabel = regexp.MustCompile(`^(?:\S+\s+){0,3}?\[?(DEBUG|INFO|LOG|DETAIL|HINT|CONTEXT|STATEMENT|` +
		`WARN|WARNING|ERROR|CRITICAL|FATAL|PANIC)\b|^(debug|info|warn|error|fatal|panic)\t`)
	// fatalOutput matches the last words of the Go runtime, and of etcd's flag parser and main function.
	// etcd 3.4 gives the level as one letter.
	fatalOutput = regexp.MustCompile(`^(panic: |fatal error: |unexpected fault address|` +
		`flag provided but not defined|invalid value )|: (failed to (start|bootstrap|verify flags|list data)|listener failed)|` +
		`^C \| |^E \| etcdmain: error verifying flags`)
	// routineOfEtcd34 matches the levels debug, info and notice of etcd 3.4.
	routineOfEtcd34 = regexp.MustCompile(`^[DIN] \| `)
	// requestFrame matches a frame in which Patroni answers a request, such as a load balancer's health check.
	requestFrame     = regexp.MustCompile(`, in (process_request\w*|handle_one_request|do_GET\w*|get_postgresql_status)\b`)
	announcesRequest = regexp.MustCompile(`processing of request|get_postgresql_status`)
	// chainsTraceback matches the line between the tracebacks of one failure.
	chainsTraceback = regexp.MustCompile(`^(During handling of the|The) above exception`)
	// sourceLine matches the code of a frame in a Python traceback.
	sourceLine = regexp.MustCompile(`^    [^ ~^]`)
	errorWords = regexp.MustCompile(`(?i)error|exception|fail|fatal|cannot|can not|can't|could ?n.t|unable|denied|` +
		`invalid|mismatch|not found|no such|no space|too many|refused`)
	// declinesToLead matches the reasons for which Patroni does not take a free leader key. It logs them as INFO.
	declinesToLead = regexp.MustCompile(`My wal position exceeds maximum replication lag|` +
		`My timeline \d+ is behind|I am not allowed to promote`)
	// consequences matches the errors that any stop, start, outage or connection test causes.
	consequences = regexp.MustCompile(`context (canceled|deadline exceeded)$|request timed out$|: EOF$|` +
		`(client didn't provide a certificate|reset by peer|server stopped|closed network connection)$|` +
		`the database system is |due to administrator command|Loop time exceeded`)
)

const tracebackStart = "Traceback (most recent call last):"

// maxContinuation is how many further lines a message may have.
const maxContinuation = 4

// A parser joins the lines of a log to messages.
type parser struct {
	zone        *time.Location
	lines       []Line
	inTraceback bool
	lastCode    string // that of the last frame of the traceback
	room        int    // how many more lines the last message may take
	// failure is the index of the first message of the last failure that has a traceback.
	failure   int
	isChained bool // the next traceback belongs to that failure
	inRequest bool // that failure has ended only one request
}

// parse returns the messages of a service. Of systemd's, it returns only why the program was not run.
func parse(log string, zone *time.Location) []Line {
	p := parser{zone: zone}
	isCSV := strings.Contains(log, `",,`) && csvEntry.MatchString(log)
	for raw := range strings.Lines(colors.ReplaceAllString(log, "")) {
		if isCSV && !timePrefix.MatchString(raw) { // the rest of a statement
			continue
		}
		p.add(withoutJournalPrefix(strings.TrimRight(raw, " \t\r\n")))
	}
	for i, l := range p.lines {
		p.lines[i].Text = strings.Join(strings.Fields(l.Text), " ")
		if l.Level > Routine {
			p.lines[i].Text = Mask(quotedSQL.ReplaceAllString(p.lines[i].Text, ""))
		}
	}
	return p.lines
}

func (p *parser) add(text string, received time.Time) {
	if message, isSystemd := systemdMessage(text); isSystemd {
		if cannotExecute.MatchString(message) {
			p.begin(Line{Text: withDirective(message), Level: Fatal, At: received}, 0)
		}
		return
	}
	line, isLabelled := p.read(text)
	line.At = cmp.Or(received, line.At)
	isIndented := strings.TrimLeft(text, " \t") != text
	switch {
	case text == "":
		p.room = 0
	case strings.HasPrefix(text, "\t"): // the rest of a statement, or a frame of Go
	case chainsTraceback.MatchString(text):
		p.isChained = true
	case strings.HasSuffix(text, tracebackStart):
		p.beginTraceback()
	case p.inTraceback && sourceLine.MatchString(text):
		p.lastCode = strings.TrimSpace(text)
	case p.inTraceback && isIndented: // the rest of a frame
		p.inRequest = p.inRequest || requestFrame.MatchString(text)
	case p.inTraceback && !timePrefix.MatchString(text):
		p.endTraceback(Line{Text: text, Level: Fatal, At: received})
	case strings.HasPrefix(text, "    "): // an excerpt of a file, which may show a secret
		if p.room == 0 {
			p.begin(Line{At: line.At}, 0)
		}
	case p.room > 0 && !isLabelled:
		p.lines[len(p.lines)-1].Text += " " + text
		p.room--
	case strings.HasSuffix(text, ":") && line.Level >= Error:
		p.begin(line, maxContinuation)
	default:
		p.begin(line, 0)
	}
}

func (p *parser) beginTraceback() {
	if !p.isChained {
		p.failure, p.inRequest = len(p.lines), false
	}
	p.inTraceback, p.isChained = true, false
	p.room, p.lastCode = 0, ""
}

// endTraceback adds the exception. That of a request is dropped, with the message that announces it.
func (p *parser) endTraceback(exception Line) {
	p.inTraceback = false
	if p.inRequest {
		if p.failure > 0 && announcesRequest.MatchString(p.lines[p.failure-1].Text) {
			p.failure--
		}
		p.lines = p.lines[:p.failure]
		return
	}
	namesItsSubject := strings.ContainsAny(exception.Text, `/'"`)
	if !namesItsSubject && p.lastCode != "" && !strings.HasPrefix(p.lastCode, "raise") {
		exception.Text += " (in " + p.lastCode + ")"
	}
	p.begin(exception, maxContinuation)
}

func (p *parser) begin(line Line, room int) {
	p.lines, p.room = append(p.lines, line), room
}

// read interprets one line. It is labelled if it has a time or a level, and so continues no other.
func (p *parser) read(text string) (line Line, isLabelled bool) {
	if line, isJSON := p.readJSON(text); isJSON {
		return line, true
	}
	if line, isPostgres := readPostgres(text, p.zone); isPostgres {
		return line, true
	}
	line.Text, line.At = withoutTime(text, p.zone)
	label := levelLabel.FindStringSubmatch(line.Text)
	switch {
	case fatalOutput.MatchString(line.Text):
		return Line{Text: line.Text, Level: Fatal, At: line.At}, true
	case routineOfEtcd34.MatchString(line.Text):
		line.Level = Routine
	case label != nil:
		line.Level = levelOf(label[1]+label[2], line.Text)
		isInformation := label[1] == "INFO" || label[1] == "LOG"
		if isInformation && errorWords.MatchString(line.Text) && !consequences.MatchString(line.Text) {
			line.Level = Detail
		}
	case errorWords.MatchString(text):
		line.Level = levelOf("error", line.Text)
	default:
		line.Level = Output
	}
	return line, label != nil || !line.At.IsZero()
}

// readJSON reads an entry of etcd or of Patroni.
func (p *parser) readJSON(text string) (line Line, isJSON bool) {
	var entry struct {
		Level, Msg, Error, TS       string
		LevelName, Message, AscTime string
		Traceback                   string `json:"exc_info"`
	}
	if !strings.HasPrefix(text, "{") || !json.Valid([]byte(text)) {
		return line, false
	}
	_ = json.Unmarshal([]byte(text), &entry) // a field of another type stays empty
	reason := cmp.Or(entry.Error, entry.Traceback[strings.LastIndex(entry.Traceback, "\n")+1:])
	line.Text = strings.TrimSuffix(cmp.Or(entry.Msg, entry.Message)+": "+reason, ": ")
	_, line.At = withoutTime(cmp.Or(entry.TS, entry.AscTime), p.zone)
	line.Level = levelOf(cmp.Or(entry.Level, entry.LevelName), line.Text)
	switch {
	case entry.Level+entry.LevelName == "", requestFrame.MatchString(entry.Traceback): // the first is PostgreSQL's jsonlog
		line.Text, line.Level = "", Routine
	case entry.Msg == "failed to verify flags", entry.Msg == "failed to start etcd": // warnings, after which etcd exits
		line.Level = Fatal
	case line.Level == Warning && reason == "" && !strings.Contains(line.Text, "mismatch"):
		line.Level = Routine
	}
	return line, true
}

func levelOf(label, text string) Level {
	label = strings.ToLower(label)
	isLast := label == "critical" || label == "fatal" || label == "panic"
	switch {
	case consequences.MatchString(text) && !isLast:
		return Routine
	case isLast:
		return Fatal
	case label == "error":
		return Error
	case label == "warn", label == "warning", declinesToLead.MatchString(text):
		return Warning
	}
	return Routine
}

func withoutJournalPrefix(raw string) (text string, received time.Time) {
	prefix := journalPrefix.FindStringSubmatch(raw)
	if prefix == nil {
		return raw, time.Time{}
	}
	_, received = withoutTime(prefix[1], time.UTC)
	return raw[len(prefix[0]):], received
}

// withoutTime cuts the time from the beginning of a line. The time is zero if there is none.
func withoutTime(text string, zone *time.Location) (rest string, at time.Time) {
	m := timePrefix.FindStringSubmatch(text)
	if m == nil {
		return text, time.Time{}
	}
	layout, value := "20060102 15:04:05", m[1]+m[2]+m[3]+" "+m[4]+m[5]
	if m[6] != "" {
		layout, value = layout+"Z0700", value+strings.NewReplacer("UTC", "Z", "GMT", "Z", ":", "").Replace(m[6])
	}
	at, _ = time.ParseInLocation(layout, value, zone) // digits that are no date give no time
	return strings.TrimLeft(text[len(m[0]):], " \t-"), at
}
