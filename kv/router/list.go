package router

// A list is an intrusive, doubly linked queue. Adding and removing a value take constant time and allocate nothing.
type list[T any] struct {
	first, last *link[T]
	count       int
}

// A link is one value's place in at most one list.
type link[T any] struct {
	prev, next *link[T]
	list       *list[T]
	value      T
}

// pushBack puts k, which is in no list, at the end.
func (l *list[T]) pushBack(k *link[T]) {
	k.list, k.prev = l, l.last
	if l.last != nil {
		l.last.next = k
	} else {
		l.first = k
	}
	l.last = k
	l.count++
}

// pushFront puts k, which is in no list, at the beginning.
func (l *list[T]) pushFront(k *link[T]) {
	k.list, k.next = l, l.first
	if l.first != nil {
		l.first.prev = k
	} else {
		l.last = k
	}
	l.first = k
	l.count++
}

// moveToFront puts k at the beginning of the list that it is in.
func (k *link[T]) moveToFront() {
	l := k.list
	k.remove()
	l.pushFront(k)
}

// remove takes k out of the list it is in, if any.
func (k *link[T]) remove() {
	l := k.list
	if l == nil {
		return
	}
	if k.prev != nil {
		k.prev.next = k.next
	} else {
		l.first = k.next
	}
	if k.next != nil {
		k.next.prev = k.prev
	} else {
		l.last = k.prev
	}
	l.count--
	k.list, k.prev, k.next = nil, nil, nil
}
