package status

import (
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
)

// Credentials describes the certificates, secret and password of a node.
type Credentials struct {
	// Rejected is why the node cannot load one of their files. It keeps what it has loaded before.
	Rejected string `json:"rejected,omitempty"`
	// CAExpiry is the expiry of the root or intermediate certificate that limits the life of the node's certificate.
	CertificateExpiry time.Time `json:"certificateExpiry,omitzero"`
	CAExpiry          time.Time `json:"caExpiry,omitzero"`
	// CertificateExpiring and CAExpiring report that the certificate should have been renewed by now.
	CertificateExpiring bool `json:"certificateExpiring,omitempty"`
	CAExpiring          bool `json:"caExpiring,omitempty"`
}

func newCredentials(c wire.Credentials) Credentials {
	at := func(seconds uint64) time.Time {
		if seconds == 0 {
			return time.Time{}
		}
		return time.Unix(int64(seconds), 0).UTC()
	}
	return Credentials{c.Rejected, at(c.CertificateExpiry), at(c.CAExpiry), c.CertificateExpiring, c.CAExpiring}
}

// findings lists what needs attention. Each cause continues the node's name.
func (c Credentials) findings() (list []finding) {
	if c.Rejected != "" {
		list = append(list, finding{
			cause:  ": it has rejected a changed credential file and could not restart, so correct the file: " + c.Rejected,
			action: "correct the file, which the node then loads by itself", kind: "rejected",
		})
	}
	const effect = "nothing fails before then. Afterwards, other nodes and clients refuse its certificate"
	if c.CertificateExpiring {
		list = append(list, finding{
			cause: ": its certificate is valid only until " + c.CertificateExpiry.Format(time.RFC3339), remedy: "renew it",
			effect: effect, kind: "certificate",
		})
	}
	if c.CAExpiring {
		list = append(list, finding{
			cause:  ": the CA of its certificate is valid only until " + c.CAExpiry.Format(time.RFC3339),
			remedy: "add a new CA everywhere, and then renew the certificates", effect: effect, kind: "CA",
		})
	}
	return list
}
