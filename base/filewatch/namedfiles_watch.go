package filewatch

import (
	"slices"
	"time"
)

// emptyUserListDelay is how long a list of users must be empty before it applies. A shell truncates
// the file before it runs the command that fills it, and senders discard their data after a 401.
// The delay is limited, because removing the last user must revoke that user's access.
const emptyUserListDelay = 30 * time.Second

// A CredentialWatch compares credentials with their content at its creation. It is not safe for concurrent use.
type CredentialWatch struct {
	files     Credentials
	hash      string    // of the original content; empty if that was unusable
	unchanged Version   // the latest version with the original content
	polled    Version   // at the latest call of Poll
	written   time.Time // when polled last changed
}

// NewCredentialWatch reads the files and returns a CredentialWatch of them.
func NewCredentialWatch(files Credentials) *CredentialWatch {
	version := files.Stat()
	hash, _ := files.hashContent() // the component reports files that are unusable from the start
	return &CredentialWatch{files: files, hash: hash, unchanged: version, polled: version}
}

// Poll reports whether the files have new content, and were not written since the previous call.
// It returns an error if that content is unusable.
func (w *CredentialWatch) Poll() (hasChanged bool, err error) {
	version := w.files.Stat()
	if version != w.polled {
		w.polled = version
		w.written = time.Now()
		return false, nil
	}
	if version == w.unchanged {
		return false, nil
	}

	isRecent := time.Since(w.written) < emptyUserListDelay
	if isRecent && slices.ContainsFunc(w.files, credentialFile.isEmptyUserList) {
		return false, nil
	}

	hash, err := w.files.hashContent()
	if err != nil {
		return false, err
	}

	if hash == w.hash { // Kubernetes rewrites all files of a volume when one of them changes
		w.unchanged = version
		return false, nil
	}
	return true, nil
}
