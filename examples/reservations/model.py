"""How the reservations of one show have to behave. The state maps each taken seat to its guest."""

from typing import Any

from testimony_client import serve_model


def step(seats: dict[str, int], f: str, value: Any) -> list[tuple[object, dict[str, int]]]:
    if f == "reserve":
        seat = str(value["seat"])
        return [(False, seats)] if seat in seats else [(True, {**seats, seat: value["guest"]})]
    if f == "cancel":
        rest = {seat: guest for seat, guest in seats.items() if seat != str(value)}
        return [(seats.get(str(value)), rest)]
    return [(sorted(seats.values()), seats)]


serve_model(step, initial={}, reads=["guests"])
