// These types describe the events that handlers receive. The checker cannot infer them, because
// it does not look into the markup of a template.

/** The handler of this event is attached to an element of the type `Target`. */
export type EventAt<Target> = Event & {currentTarget: Target};

export type OnForm = EventAt<HTMLFormElement>;
export type OnInput = EventAt<HTMLInputElement>;
export type OnSelect = EventAt<HTMLSelectElement>;
export type OnDetails = EventAt<HTMLDetailsElement>;
