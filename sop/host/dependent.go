package host

// A Dependent is a unit that systemd stops together with another one.
type Dependent struct {
	Name string
	// Directive is Requires, Requisite, BindsTo, PartOf or StopPropagatedFrom. On is the unit that it names.
	Directive, On string
	// File has the directive, and Line is its whole line there. If that line was not found, as with a
	// link in NAME.requires, Line is empty and File is the unit file.
	File, Line string `json:",omitempty"`
	Program    string `json:",omitempty"` // of ExecStart=
	Runs       bool   `json:",omitempty"`
	Enabled    bool   `json:",omitempty"`
}
