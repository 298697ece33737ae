package status

import "time"

// An AbandonedQueue is undelivered data on disk that the running configuration does not send.
type AbandonedQueue struct {
	Component string   `json:"component"`
	Endpoint  string   `json:"endpoint,omitempty"` // its name; empty if the whole component is missing
	Paths     []string `json:"paths"`              // of the data, relative to the storage path
	Remedy    string   `json:"remedy"`             // how to deliver it

	Unit   string    `json:"unit"` // of Items, in the plural
	Items  int64     `json:"items"`
	Bytes  int64     `json:"bytes"`
	Oldest time.Time `json:"oldest,omitzero"` // timestamp of the oldest item
	Since  time.Time `json:"since"`           // when this process found it
}
