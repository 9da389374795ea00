"""The account with which Fenceline's clients use a database."""

from __future__ import annotations

from pydantic import Field

from fenceline.model.strict import SingleLine, Strict


class Login(Strict):
    """An account that may create the schema or database ``fenceline``, and tables in it."""

    user: SingleLine = Field("", description="default: postgres for pgsql, fenceline for mysql, and none for redis")
    password: SingleLine = Field("", repr=False, description="runs and reports mask it")
    database: SingleLine = Field("postgres", description="for pgsql")
    tls: bool = Field(False, description="clients require TLS, and accept any certificate")


#: The account in the databases that Fenceline sets up.
DEFAULT_LOGIN = Login()
