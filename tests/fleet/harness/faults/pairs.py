"""Two faults at once. It is pure."""

from .plan import Event, is_within


def pair(first, second):
    """Returns only the first if both touch the same file, because one would hide the other."""
    if any(is_within(one, [other]) or is_within(other, [one]) for one in first.touched for other in second.touched):
        return first
    return Event("pair", f"{first.text}; at once, {second.text}", first.actions + second.actions, first.names + second.names,
                 first.touched + second.touched, does_damage=first.does_damage or second.does_damage,
                 is_declined=first.is_declined or second.is_declined, stakes=first.stakes | second.stakes, approvals_max=2)
