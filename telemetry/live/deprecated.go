package live

// Say is the former name of Publish.
//
// Deprecated: Use [Audience.Publish].
func (a Audience) Say(rows ...string) { a.Publish(rows...) }

// Ask is the former name of SelectAudience.
//
// Deprecated: Use [Feed.SelectAudience].
func (f *Feed) Ask() (to Audience) { return f.SelectAudience() }

// Greet is the former name of SetInitialState.
//
// Deprecated: Use [Feed.SetInitialState].
func (f *Feed) Greet(initialState func(publish func(line string))) { f.SetInitialState(initialState) }

// Say is the former name of Publish.
//
// Deprecated: Use [Feed.Publish].
func (f *Feed) Say(line func() string) { f.Publish(line) }
