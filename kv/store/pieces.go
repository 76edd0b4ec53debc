package store

// A command that is too long for one log entry is sent in pieces, under a session of its own:
//
//  1. Serials 1 to n each carry a [Piece] of the encoded command. They may arrive in any order.
//  2. Serial n+1 is a [Join] that acknowledges them. The store runs the whole command in that one entry.
//
// The session holds each piece in place of its reply. So pieces are in snapshots, survive a change of leader, and are
// freed when the client acknowledges them or has abandoned them.
//
// A piece needs the level of the whole command. Otherwise a store below that level would accept the pieces and
// reject the Join as invalid, where the client should wait.

// PieceOp returns the [Piece] for a part of an encoded command that needs the given feature level.
func PieceOp(part []byte, level uint64) Op {
	o := Op{Kind: Piece, Value: part}
	if level > LargeLevel {
		o.Limit = int(level)
	}
	return o
}

// pieceLevel returns the feature level that the whole command of a [Piece] needs.
func (o *Op) pieceLevel() uint64 { return uint64(min(max(o.Limit, LargeLevel), Level)) }

// pieceMark is the first byte of a piece that a session holds. No encoded reply begins with it.
const pieceMark = 0

var pieceAccepted = Reply{Verdict: Applied, Results: []Result{{Code: OK}}}.AppendTo(nil)

func isPiece(remembered []byte) bool { return len(remembered) > 0 && remembered[0] == pieceMark }

// only reports whether c consists of one operation of that kind.
func (c *Command) only(kind Kind) bool { return len(c.Ops) == 1 && c.Ops[0].Kind == kind }

// keepPiece answers a command that is a Piece.
func (s *Store) keepPiece(session *session, c *Command) []byte {
	piece := c.Ops[0].Value
	if len(piece) >= maxLongRemembered-s.sessions.bytes {
		return s.encode(Reply{Verdict: Crowded})
	}
	isShort := c.Session.Serial <= uint64(shortUploadBytes/max(len(piece), 1))
	if !isShort && s.exceedsCeiling(len(piece)) {
		return overCeilingReply(max(len(piece), 1))
	}
	s.sessions.keep(session, c.Session.Serial, markPiece(piece))
	return pieceAccepted
}

func markPiece(piece []byte) []byte {
	return append(append(make([]byte, 0, 1+len(piece)), pieceMark), piece...)
}

// restorePieces gives a session back the pieces that a Join has acknowledged, so that the Join can run again.
func (s *Store) restorePieces(session *session, pieces [][]byte) {
	for i, piece := range pieces {
		s.copied(len(piece))
		s.sessions.keep(session, uint64(i+1), markPiece(piece))
		session.acked = 0
	}
}

// An upload is the state of a [Join] during [Store.execute]. Other commands have the zero value.
type upload struct {
	pieces    [][]byte // nil if a piece is missing
	undecoded bool     // the current command is still the Join
	refusal   *Reply   // set if the joined command must not run
}

// collectUpload fetches the pieces of the current command, which is a Join. It reports false if the joined command has to
// wait for a lock. That command cannot wait once its pieces are forgotten, so it is decoded here if any key is locked.
func (s *Store) collectUpload(u *upload) bool {
	c := &s.command
	u.pieces = s.sessions.piecesOf(c.Session)
	if u.pieces == nil || !s.locks.any() {
		u.undecoded = true
		return true
	}
	u.refusal = s.join(u.pieces)
	mustWait := u.refusal == nil && (s.meetsLock(&c.Command) || HasScript(c.Ops)) // a script may need any key
	return !mustWait
}

// completeUpload decodes the joined command, unless collectUpload has. If that command must not run, it returns the reply.
func (s *Store) completeUpload(u *upload) (refusal []byte) {
	if u.undecoded {
		if u.pieces == nil && s.level >= MemoryLevel {
			return s.encode(Reply{Verdict: PiecesLost})
		}
		u.refusal = s.join(u.pieces)
	}
	if u.refusal != nil {
		return s.encode(*u.refusal)
	}
	if s.ceiling.bytes == 0 {
		u.pieces = nil // only restorePieces could need them again, so their memory is freed before the command runs
	}
	return nil
}

// piecesOf returns the pieces that a Join acknowledges, or nil if one is missing.
func (ss *sessions) piecesOf(c Session) (pieces [][]byte) {
	known := ss.byKey[sessionKey{c.ID, c.Born}]
	for serial := uint64(1); known != nil && serial <= c.Acked; serial++ {
		if !isPiece(known.replies[serial]) {
			return nil
		}
		pieces = append(pieces, known.replies[serial][1:])
	}
	return pieces
}

// join decodes the pieces into the current command, in the session of the Join. If that command must not run, it
// returns the reply.
func (s *Store) join(pieces [][]byte) (refusal *Reply) {
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	if size > MaxLargeCommandBytes {
		return &Reply{Verdict: Invalid}
	}
	c := &s.command
	if refusal := c.join(joinChunks(pieces, s.pacer), s.allowance.full, s.pacer); refusal != nil {
		return refusal
	}
	s.setAllowance(allowance{full: s.allowance.full}, &c.Command, size)
	s.allowance.heavy = false // every replica has claimed the memory of an upload
	s.setMemoryLimit(s.memoryLimit.bytes, &c.Command)
	s.excludePieces(&c.Command, size)
	if !s.hasLevelFor(&c.Command) || hasFlag(c.Ops, notLogged) {
		return &Reply{Verdict: Invalid}
	}
	return nil
}
